//go:build go1.24

package pumphouse

import (
	"errors"
	"fmt"
	"path"
	"runtime"
	"strings"
)

const (
	maxFrames    = 30
	maxShortText = 300
)

// Errorf is like fmt.Errorf, but Pumphouse also reports the file and line of the call.
func Errorf(format string, arguments ...any) error {
	stack := make([]uintptr, maxFrames)
	return &tracedError{fmt.Errorf(format, arguments...), stack[:runtime.Callers(2, stack)]}
}

type tracedError struct {
	error
	stack []uintptr
}

func (e *tracedError) Unwrap() error { return e.error }

// describe returns the error with its place in the project, followed by the stack trace, innermost call first.
func describe(err error) string {
	text := err.Error()
	var traced *tracedError
	if !errors.As(err, &traced) {
		return text
	}
	place, trace := traced.locate()
	switch {
	case place == "":
		return text + trace
	case len(text) > maxShortText || strings.Contains(text, "\n"):
		// The host truncates long errors, so the place goes first. We don't truncate here, because we could cut through
		// a secret, which the host then wouldn't recognize and mask.
		return fmt.Sprintf("(%s): %s%s", place, text, trace)
	default:
		return fmt.Sprintf("%s (%s)%s", text, place, trace)
	}
}

// locate returns the innermost `file:line` in the project's own code, or "", and the stack trace. Both leave out this
// package and Go's runtime.
func (e *tracedError) locate() (place, trace string) {
	_, thisFile, _, _ := runtime.Caller(0)
	library := path.Dir(thisFile)
	frames := runtime.CallersFrames(e.stack)
	for frame, _ := frames.Next(); frame.PC != 0; frame, _ = frames.Next() {
		if strings.HasPrefix(frame.File, library+"/") || path.Ext(frame.File) != ".go" || strings.HasPrefix(frame.Function, "runtime.") {
			continue
		}
		file, isInProject := strings.CutPrefix(frame.File, path.Dir(library)+"/")
		if isInProject && place == "" {
			place = fmt.Sprintf("%s:%d", file, frame.Line)
		}
		trace += fmt.Sprintf("\n%s (%s:%d)", frame.Function, file, frame.Line)
	}
	return place, trace
}
