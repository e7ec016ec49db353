//go:build go1.24

package sqldriver

import (
	"database/sql/driver"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"orders/pumphouse"
)

const (
	oidInferred   = 0
	oidBytea      = 17
	oidByteaArray = 1001
	// oidUntypedBytes marks a []byte parameter. The host passes it as a bytea if the server expects one, and otherwise
	// as text.
	oidUntypedBytes = 705
)

// types has PostgreSQL's usual types by their numbers (OIDs). The field `zero` shows the Go type that a value is
// decoded to.
var types = map[uint32]struct {
	name     string
	arrayOID uint32
	zero     any
}{
	16:       {"BOOL", 1000, false},
	oidBytea: {"BYTEA", oidByteaArray, []byte{}},
	20:       {"INT8", 1016, int64(0)},
	21:       {"INT2", 1005, int64(0)},
	23:       {"INT4", 1007, int64(0)},
	25:       {"TEXT", 1009, ""},
	114:      {"JSON", 199, []byte{}},
	700:      {"FLOAT4", 1021, 0.0},
	701:      {"FLOAT8", 1022, 0.0},
	1042:     {"BPCHAR", 1014, ""},
	1043:     {"VARCHAR", 1015, ""},
	1082:     {"DATE", 1182, time.Time{}},
	1083:     {"TIME", 1183, ""},
	1114:     {"TIMESTAMP", 1115, time.Time{}},
	1184:     {"TIMESTAMPTZ", 1185, time.Time{}},
	1186:     {"INTERVAL", 1187, ""},
	1700:     {"NUMERIC", 1231, ""},
	2950:     {"UUID", 2951, ""},
	3802:     {"JSONB", 3807, []byte{}},
}

// decode converts a value from PostgreSQL's text format.
func decode(oid uint32, text string) (driver.Value, error) {
	switch types[oid].zero.(type) {
	case bool:
		return strconv.ParseBool(text)
	case int64:
		return strconv.ParseInt(text, 10, 64)
	case float64:
		return strconv.ParseFloat(text, 64)
	case []byte:
		if oid == oidBytea {
			return parseBytes(text)
		}
		return []byte(text), nil
	case time.Time:
		if !strings.HasSuffix(text, "infinity") {
			return parseTime(text)
		}
	}
	return text, nil
}

func parseBytes(text string) ([]byte, error) {
	digits, isBytea := strings.CutPrefix(text, `\x`)
	if !isBytea {
		return nil, errors.New("expected bytea")
	}
	return hex.DecodeString(digits)
}

// encode converts a parameter to PostgreSQL's text format. It leaves the type for the server to infer, except for bytes
// and arrays of bytes.
func encode(value any) (parameter pumphouse.RawParameter, err error) {
	if _, isValuer := value.(driver.Valuer); !isValuer {
		// These are the types that database/sql would refuse or misread.
		switch reflected := reflect.ValueOf(value); {
		case reflected.Kind() == reflect.Pointer && !reflected.IsNil():
			return encode(reflected.Elem().Interface())
		case reflected.Kind() == reflect.Slice && reflected.IsNil():
			return parameter, nil
		case reflect.TypeOf(value) == reflect.TypeFor[json.RawMessage]():
			value = string(reflected.Bytes())
		case isArray(value):
			return encodeArray(reflected)
		case reflected.CanUint():
			value = strconv.FormatUint(reflected.Uint(), 10)
		}
	}
	if value, err = driver.DefaultParameterConverter.ConvertValue(value); err != nil {
		return parameter, err
	}

	var text string
	switch value := value.(type) {
	case nil:
		return parameter, nil
	case []byte:
		if value == nil {
			return parameter, nil
		}
		parameter.TypeOID, text = oidUntypedBytes, `\x`+hex.EncodeToString(value)
	case float64:
		text = strconv.FormatFloat(value, 'f', -1, 64)
	case time.Time:
		text = formatTime(value)
	default:
		text = fmt.Sprint(value)
	}
	parameter.Value = &text
	return parameter, nil
}

func isBytes(slice reflect.Type) bool { return slice.Elem().Kind() == reflect.Uint8 }

// Go's layouts only know the years 0 to 9999, so the functions below handle the year themselves. 1 BC is Go's year 0.

func formatTime(value time.Time) string {
	rest := value.Format("-01-02 15:04:05.999999999-07:00:00")
	if year := value.Year(); year < 1 {
		return fmt.Sprintf("%04d%s BC", 1-year, rest)
	}
	return fmt.Sprintf("%04d%s", value.Year(), rest)
}

func parseTime(text string) (time.Time, error) {
	text, isBC := strings.CutSuffix(text, " BC")
	digits, rest, _ := strings.Cut(text, "-")
	year, err := strconv.Atoi(digits)
	if err != nil {
		return time.Time{}, errors.New("expected a date or a timestamp")
	}
	if isBC {
		year = 1 - year
	}

	// The layouts have no year, so Go uses the year 0. That is a leap year, so February 29 parses too.
	for _, layout := range []string{"01-02 15:04:05-07", "01-02 15:04:05", "01-02 15:04:05-07:00", "01-02"} {
		if value, err := time.Parse(layout, rest); err == nil {
			return value.AddDate(year, 0, 0).UTC(), nil
		}
	}
	return time.Time{}, errors.New("expected a date or a timestamp")
}
