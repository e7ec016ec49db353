//go:build go1.24

package sqldriver

import (
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"orders/pumphouse"
)

// Array reads an array into a slice, as in row.Scan(sqldriver.Array(&names)). The slice may be nested. If elements can
// be NULL, use pointers: []*string. As a parameter, a slice needs no wrapper.
func Array[T any](slice *[]T) sql.Scanner { return arrayScanner{reflect.ValueOf(slice).Elem()} }

type arrayScanner struct{ slice reflect.Value }

func (s arrayScanner) Scan(value any) error {
	switch value := value.(type) {
	case nil:
		return assign(s.slice, nil)
	case string:
		return assign(s.slice, &value)
	case []byte: // from another driver, in a test
		return s.Scan(string(value))
	}
	return errNoArray
}

var errNoArray = errors.New("expected an array")

// assign parses the text of an array, or of one element, and stores the value in target. The text is nil for NULL.
func assign(target reflect.Value, text *string) error {
	if scanner, isScanner := target.Addr().Interface().(sql.Scanner); isScanner {
		if text == nil {
			return scanner.Scan(nil)
		}
		return scanner.Scan(*text)
	}

	switch kind := target.Kind(); {
	case text == nil && kind != reflect.Pointer && kind != reflect.Slice:
		return fmt.Errorf("the array has a NULL; use *%v for its elements", target.Type())
	case text == nil:
		target.SetZero()
		return nil
	case kind == reflect.Pointer:
		target.Set(reflect.New(target.Type().Elem()))
		return assign(target.Elem(), text)
	case kind == reflect.Slice && !isBytes(target.Type()):
		return assignArray(target, *text)
	}

	value, err := parseElement(target, *text)
	if err == nil {
		target.Set(reflect.ValueOf(value).Convert(target.Type()))
	}
	return err
}

func assignArray(target reflect.Value, text string) error {
	elements, err := split(text)
	if err != nil {
		return err
	}

	target.Set(reflect.MakeSlice(target.Type(), len(elements), len(elements)))
	for at, element := range elements {
		if err := assign(target.Index(at), element); err != nil {
			return err
		}
	}
	return nil
}

func parseElement(target reflect.Value, text string) (any, error) {
	switch wanted := target.Type(); {
	case wanted.Kind() == reflect.String || wanted == reflect.TypeFor[json.RawMessage]():
		return text, nil
	case wanted.Kind() == reflect.Slice:
		return parseBytes(text)
	case wanted.Kind() == reflect.Bool:
		return strconv.ParseBool(text)
	case wanted == reflect.TypeFor[time.Time]():
		return parseTime(text)
	case target.CanInt():
		return strconv.ParseInt(text, 10, wanted.Bits())
	case target.CanUint():
		return strconv.ParseUint(text, 10, wanted.Bits())
	case target.CanFloat():
		return strconv.ParseFloat(text, wanted.Bits())
	}
	return nil, fmt.Errorf("can't read an array of %v; give the type a method Scan", target.Type())
}

// split splits the outermost dimension of a text such as {{1,NULL},{"a \"b\"",c}}. An inner array stays text.
func split(text string) (elements []*string, err error) {
	// An array that doesn't start at 1 has its bounds in front: [0:1]={7,8}.
	if strings.HasPrefix(text, "[") {
		_, text, _ = strings.Cut(text, "=")
	}
	if !strings.HasPrefix(text, "{") || !strings.HasSuffix(text, "}") {
		return nil, errNoArray
	}

	for rest := text[1 : len(text)-1]; rest != ""; {
		length := elementLength(rest)
		elements = append(elements, unquote(rest[:length]))
		rest = strings.TrimPrefix(rest[length:], ",")
	}
	return elements, nil
}

// elementLength returns the length of the first element, which ends at a comma outside of quotes and braces.
func elementLength(text string) int {
	depth, isQuoted := 0, false
	for at := 0; at < len(text); at++ {
		switch c := text[at]; {
		case c == '\\':
			at++
		case c == '"':
			isQuoted = !isQuoted
		case isQuoted:
		case c == '{':
			depth++
		case c == '}':
			depth--
		case c == ',' && depth == 0:
			return at
		}
	}
	return len(text)
}

var (
	escaper   = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	unescaper = strings.NewReplacer(`\\`, `\`, `\"`, `"`)
)

func unquote(element string) *string {
	if element == "NULL" {
		return nil
	}
	if quoted, isQuoted := strings.CutPrefix(element, `"`); isQuoted {
		element = unescaper.Replace(strings.TrimSuffix(quoted, `"`))
	}
	return &element
}

func encodeArray(slice reflect.Value) (array pumphouse.RawParameter, err error) {
	elements := make([]string, slice.Len())
	for at := range elements {
		value := slice.Index(at).Interface()
		element, err := encode(value)
		switch {
		case err != nil:
			return array, err
		case element.Value == nil:
			elements[at] = "NULL"
		case isArray(value):
			elements[at] = *element.Value
		default:
			elements[at] = `"` + escaper.Replace(*element.Value) + `"`
		}
		// Only bytes have an explicit type, so this is an array of bytes.
		if element.TypeOID != oidInferred {
			array.TypeOID = oidByteaArray
		}
	}

	text := "{" + strings.Join(elements, ",") + "}"
	array.Value = &text
	return array, nil
}

func isArray(value any) bool {
	_, isValuer := value.(driver.Valuer)
	reflected := reflect.Indirect(reflect.ValueOf(value))
	return !isValuer && reflected.Kind() == reflect.Slice && !isBytes(reflected.Type())
}
