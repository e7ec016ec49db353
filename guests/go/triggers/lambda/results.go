package lambda

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// maxFrames limits a panic's stack trace. The host looks for the panic's message only in the last lines of output. A
// long trace after the message would push it out of those lines.
const maxFrames = 6

// ItemFailures has the ids of the records that the function wants retried. A malformed entry has an empty id.
type ItemFailures []string

func (ItemFailures) Error() string { return "the function reported batch item failures" }

// ToResults takes the ids of all records, and returns `deferral` for each record that has failed, and nil for the
// others.
//
// If the function reports an id that no record has, Lambda retries all records. So if there is only one record, we
// defer it without comparing ids. If there are several, an unknown id gives an error, after which the host tries each
// record alone.
func (failures ItemFailures) ToResults(ids []string, deferral error) ([]error, error) {
	if len(ids) == 1 {
		return []error{deferral}, nil
	}
	if slices.ContainsFunc(failures, func(id string) bool { return !slices.Contains(ids, id) }) {
		return nil, errors.New("each entry of batchItemFailures needs an itemIdentifier that is a record's messageId")
	}

	results := make([]error, len(ids))
	for at, id := range ids {
		if slices.Contains(failures, id) {
			results[at] = deferral
		}
	}
	return results, nil
}

// readResponse returns the ItemFailures in a function's response, or nil. As on Lambda, any response without failures
// is a success.
func readResponse(response []byte) error {
	// The first letter is left out, because it may be in either case.
	if !bytes.Contains(response, []byte("atchItemFailures")) {
		return nil
	}

	var value any
	if err := json.Unmarshal(response, &value); err != nil {
		return fmt.Errorf("the function's response has batchItemFailures, but isn't JSON: %w", err)
	}
	switch value := value.(type) {
	case string:
		// The function may have converted its report to JSON itself.
		return readResponse([]byte(value))
	case map[string]any:
		// The capitalized name comes from a struct field without a JSON tag.
		failures := append(readFailures(value["batchItemFailures"]), readFailures(value["BatchItemFailures"])...)
		if len(failures) > 0 {
			return failures
		}
	}
	return nil
}

func readFailures(value any) (failures ItemFailures) {
	entries, isList := value.([]any)
	if value != nil && !isList {
		return ItemFailures{""}
	}

	for _, entry := range entries {
		fields, _ := entry.(map[string]any)
		id, _ := fields["itemIdentifier"].(string)
		untagged, _ := fields["ItemIdentifier"].(string)
		failures = append(failures, cmp.Or(id, untagged))
	}
	return failures
}

type frame struct {
	Path  string
	Line  int
	Label string
}

// readError returns the error that the function has reported. If the report describes a panic, it ends the instance
// instead.
func readError(body []byte) error {
	var report struct {
		ErrorMessage, ErrorType string
		StackTrace              []frame
	}
	if err := json.Unmarshal(body, &report); err != nil {
		return fmt.Errorf("the function failed, and its report isn't JSON: %w", err)
	}

	message := cmp.Or(report.ErrorMessage, report.ErrorType)
	if len(report.StackTrace) > 0 {
		repeatPanic(message, report.StackTrace)
	}
	return errors.New(message)
}

// repeatPanic ends the instance with the panic that aws-lambda-go has recovered from. That library would exit too, but
// the host then wouldn't learn the panic's message and source line.
func repeatPanic(message string, stack []frame) {
	// The frames before this one belong to the library's recovery.
	start := slices.IndexFunc(stack, func(it frame) bool { return it.Label == "gopanic" })
	stack = stack[start+1:]
	// Remove the frames of Go's runtime for maps. The library shortens paths, so the host couldn't recognize them.
	stack = slices.DeleteFunc(stack, func(it frame) bool { return strings.HasPrefix(it.Path, "maps/runtime") })

	text := strings.ReplaceAll(message, "\n", " ")
	for _, it := range stack[:min(len(stack), maxFrames)] {
		text += fmt.Sprintf("\n%s:%d %s", it.Path, it.Line, it.Label)
	}

	// Panic in a new goroutine. In this one, the panic would run the deferred calls of main, which could recover.
	go func() { panic(text) }()
	select {}
}
