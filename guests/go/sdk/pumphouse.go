//go:build go1.24

// Package pumphouse has the messages that a Pumphouse handler receives, the answers that it gives, and the services
// that it can use.
//
// `go test` runs handlers natively. `pumphouse build` turns one into a component.
package pumphouse

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"
)

// Header is a header of a message. Binary values are in base64, numbers are in decimal.
type Header struct {
	Name  string
	Value string
}

// Message is a message, as the broker delivered it this time.
type Message struct {
	// ID is the broker's ID. It stays the same when the message is delivered again.
	ID string
	// Source is the queue or subscription, by its name in the configuration.
	Source string
	// DeliveryCount is how often the message was delivered before: 0 the first time.
	DeliveryCount uint32
	Headers       []Header
	// ContentType is the body's media type, or empty.
	ContentType string
	// OrderingKey is empty if the source keeps no order.
	OrderingKey string
	// PublishedAt is when the broker accepted the message, or zero.
	PublishedAt time.Time
	Body        []byte
}

// Header returns the first header with this name, and whether it exists.
func (m *Message) Header(name string) (string, bool) { return findHeader(m.Headers, name) }

func findHeader(headers []Header, name string) (string, bool) {
	for _, header := range headers {
		if header.Name == name {
			return header.Value, true
		}
	}
	return "", false
}

// JSON parses the body. Return its error to reject a message that isn't valid JSON.
func (m *Message) JSON(value any) error {
	if !utf8.Valid(m.Body) {
		return Unacceptable("the body isn't UTF-8")
	}
	if isTooDeep(m.Body) {
		return Unacceptable("the body's JSON is nested too deeply")
	}
	if err := unmarshal(m.Body, value); err != nil {
		if _, isBug := err.(*json.InvalidUnmarshalError); isBug {
			return Errorf("%w", err)
		}
		return Unacceptable("the body isn't the expected JSON: %v", err)
	}
	return nil
}

// maxDepth keeps the decoder from overflowing the sandbox's stack.
const maxDepth = 500

func isTooDeep(document []byte) bool {
	if len(document) <= 2*maxDepth {
		return false
	}
	depth, isInString := 0, false
	for at := 0; at < len(document) && depth <= maxDepth; at++ {
		switch c := document[at]; {
		case c == '\\':
			at++
		case c == '"':
			isInString = !isInString
		case isInString:
		case c == '[' || c == '{':
			depth++
		case c == ']' || c == '}':
			depth--
		}
	}
	return depth > maxDepth
}

// Reason classifies a rejection. An unacceptable message goes to the subscription's `invalid_message`, if that is set,
// and any other to `dead_letter`.
type Reason uint8

// The reasons for a rejection.
const (
	// ReasonUnacceptable means that the message is invalid.
	ReasonUnacceptable Reason = iota
	// ReasonDeliveryError means that handling the message failed and another try won't help.
	ReasonDeliveryError
	// ReasonNone gives no reason.
	ReasonNone
)

// Rejection is an error that rejects the message.
type Rejection struct {
	Reason      Reason
	Description string
}

// Error returns the description.
func (r *Rejection) Error() string { return r.Description }

// Unacceptable rejects a message because it is invalid.
func Unacceptable(format string, arguments ...any) error {
	return &Rejection{ReasonUnacceptable, fmt.Sprintf(format, arguments...)}
}

// DeliveryError rejects a message because handling it failed and another try won't help.
func DeliveryError(format string, arguments ...any) error {
	return &Rejection{ReasonDeliveryError, fmt.Sprintf(format, arguments...)}
}

// Reject rejects a message without a reason.
func Reject(format string, arguments ...any) error {
	return &Rejection{ReasonNone, fmt.Sprintf(format, arguments...)}
}

// Deferral is an error that makes the broker deliver the message again later.
type Deferral struct {
	// After is the delay, if HasDelay is set. Otherwise the subscription's `retry` delay applies.
	After    time.Duration
	HasDelay bool
}

// Error describes the deferral.
func (d *Deferral) Error() string {
	if d.HasDelay {
		return fmt.Sprintf("deferred for %v", d.After)
	}
	return "deferred"
}

// Defer returns an error that retries the message after the subscription's `retry` delay.
func Defer() error { return &Deferral{} }

// DeferFor returns an error that retries the message after this delay.
func DeferFor(delay time.Duration) error { return &Deferral{After: delay, HasDelay: true} }

// Level is the severity of a log line.
type Level uint8

// The levels, from the least to the most severe.
const (
	Trace Level = iota
	Debug
	Info
	Warn
	Error
	Critical
)

// Handler handles one message. It returns nil for success, or a Rejection or Deferral. Any other error, or a panic,
// means that the handler has failed.
type Handler func(*Message) error

var handler Handler

// Handle registers the handler. Call it in an init function, because main is never called.
func Handle(function Handler) { handler = function }

// HasHandler reports whether Handle or HandleBatch was called. If neither was, a program that calls lambda.Start runs
// as an AWS Lambda function.
func HasHandler() bool { return handler != nil || batchHandler != nil }

type outcome struct {
	kind        uint8
	hasDelay    bool
	delayMillis uint64
	reason      Reason
	description string
}

const (
	ack = iota
	deferred
	rejected
	failed
)

// call runs the handler and turns a panic into an error. Then it waits for the handler's goroutines. An error from
// those fails the call only if a message would be acknowledged. The results are valid only if err is nil.
func call(messages []*Message) (results Results, err error) {
	currentBatch = messages
	defer func() {
		if value := recover(); value != nil {
			err = Errorf("panic: %v", value)
		}
		hasAck := err == nil && slices.Contains(results, nil)
		if failure := finishGoroutines(hasAck); hasAck {
			err = failure
		}
		currentBatch = nil
	}()
	return callHandler(messages)
}

// decide turns the handler's result into the answer for Pumphouse.
func decide(err error) outcome {
	var rejection *Rejection
	var deferral *Deferral
	switch {
	case err == nil:
		return outcome{kind: ack}
	case errors.As(err, &rejection):
		return outcome{kind: rejected, reason: rejection.Reason, description: rejection.Description}
	case errors.As(err, &deferral):
		delay := max(deferral.After.Milliseconds(), 0)
		return outcome{kind: deferred, hasDelay: deferral.HasDelay, delayMillis: uint64(delay)}
	default:
		return outcome{kind: failed, description: describe(err)}
	}
}
