//go:build go1.24

package pumphouse

import (
	"time"
	"unicode/utf8"
)

// OutgoingMessage is a message for Publish. Outside of a batch, all fields are optional.
type OutgoingMessage struct {
	Body []byte
	// CausedBy is the received message that has caused this one. It is required in a batch, where the host sends this
	// message only if its cause is acknowledged.
	CausedBy *Message
	// Headers may be copied from the current message: Pumphouse removes its own metadata from them.
	Headers []Header
	// ContentType is the body's media type.
	ContentType string
	// OrderingKey keeps messages in order, if the destination supports it. It defaults to the current message's key.
	OrderingKey string
	// Delay is how long the broker waits before it delivers the message. Not every destination can do that.
	Delay time.Duration
}

// Publish queues a message, which the host sends if the handler returns nil. It needs `grants.publish.NAME`. A message
// can be sent more than once, but always has the same header `idempotency-key`.
//
// Publish fails if the destination would refuse the message, or if the call has published too much. Such a failure
// doesn't affect the other messages that the call has published.
func Publish(destination string, message OutgoingMessage) error {
	texts := []string{destination, message.ContentType, message.OrderingKey}
	for _, header := range message.Headers {
		texts = append(texts, header.Name, header.Value)
	}
	for _, text := range texts {
		if !utf8.ValidString(text) {
			return Errorf("can't publish to %q: only the body may have bytes that aren't UTF-8", destination)
		}
	}
	return publish(destination, message)
}
