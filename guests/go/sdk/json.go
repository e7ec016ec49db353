//go:build go1.24

package pumphouse

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

// unmarshal is like json.Unmarshal, but skips a byte order mark, as a subscription's `when` does. Its errors don't quote
// the document, because they end up in logs.
func unmarshal(document []byte, value any) error {
	err := json.Unmarshal(bytes.TrimPrefix(document, []byte("\ufeff")), value)
	switch err := err.(type) {
	case nil, *json.InvalidUnmarshalError:
		return err
	case *json.SyntaxError:
		return &reworded{fmt.Sprintf("invalid syntax at byte %d", err.Offset), err}
	case *json.UnmarshalTypeError:
		kind, _, _ := strings.Cut(err.Value, " ") // a number follows its kind
		text := fmt.Sprintf("the %s at byte %d doesn't fit %v", kind, err.Offset, err.Type)
		if err.Field != "" {
			text += " in the field " + err.Field
		}
		return &reworded{text, err}
	case *time.ParseError:
		return &reworded{"a time isn't in the format " + err.Layout, err}
	}
	if strings.HasPrefix(err.Error(), "json: ") {
		return errors.New("a string doesn't contain the expected value")
	}
	return err // from one of the handler's own types
}

// reworded is an error with another text.
type reworded struct {
	text  string
	cause error
}

func (e *reworded) Error() string { return e.text }
func (e *reworded) Unwrap() error { return e.cause }
