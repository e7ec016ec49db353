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

// maxFrames keeps a panic's message within the last lines of output, where the host looks for it.
const maxFrames = 6

// ErrBatchItemFailure means that the function has asked for a retry in `batchItemFailures`.
var ErrBatchItemFailure = errors.New("the function reported a batch item failure")

// readResponse returns nil unless the response reports failures. Lambda treats any other one as success.
func readResponse(response []byte) error {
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
		// The event has one record, so an entry either names it or is malformed. Lambda retries in both cases.
		// The second name is that of a field without a tag.
		if hasEntries(value["batchItemFailures"]) || hasEntries(value["BatchItemFailures"]) {
			return ErrBatchItemFailure
		}
	}
	return nil
}

func hasEntries(failures any) bool {
	list, isList := failures.([]any)
	return failures != nil && (!isList || len(list) > 0)
}

type frame struct {
	Path  string
	Line  int
	Label string
}

// readError returns the error that the function has reported. It doesn't return if that is a panic.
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

// repeatPanic ends the instance. The library would do that too, but the host wouldn't learn the message and its place.
func repeatPanic(message string, stack []frame) {
	// The frames before this one belong to the library's recovery.
	start := slices.IndexFunc(stack, func(it frame) bool { return it.Label == "gopanic" })
	stack = stack[start+1:]
	// The library shortens paths, so the host can't tell that these files belong to Go's runtime.
	stack = slices.DeleteFunc(stack, func(it frame) bool { return strings.HasPrefix(it.Path, "maps/runtime") })

	text := strings.ReplaceAll(message, "\n", " ")
	for _, it := range stack[:min(len(stack), maxFrames)] {
		text += fmt.Sprintf("\n%s:%d %s", it.Path, it.Line, it.Label)
	}

	// In this goroutine, the panic would run the deferred calls of main, which could recover.
	go func() { panic(text) }()
	select {}
}
