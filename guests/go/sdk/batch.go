//go:build go1.24

package pumphouse

import (
	"errors"
	"fmt"
	"slices"
)

// BatchHandler handles several messages in one call. It must not reorder the slice.
//
// To give all messages the same outcome, it returns nil or a Deferral. To decide for each message, it returns Results.
//
// After any other error, or a panic, the host calls the handler again with each message alone. That also happens if it
// returns a Rejection directly, and not in Results, unless the batch has only one message.
type BatchHandler func([]*Message) error

// Results has one entry for each message of a batch, in their order: nil for success, or a Rejection or Deferral. Any
// other error in an entry fails the whole call.
type Results []error

// Error describes the entries that aren't nil.
func (r Results) Error() string { return fmt.Sprint(errors.Join(r...)) }

var (
	batchHandler BatchHandler
	// currentBatch has the messages of the current call.
	currentBatch []*Message
)

var errNoBatches = errors.New("its subscription has `batch`, but it doesn't call pumphouse.HandleBatch; do that in an " +
	"init function, or remove `batch`; see docs/guides/batches.md")

// HandleBatch registers a handler for batches. Call it in an init function. The subscription needs `batch`.
//
// The function also gets single messages, as batches of one, unless Handle was called too.
func HandleBatch(function BatchHandler) { batchHandler = function }

// callHandler returns the result of each message, or why the call has failed.
func callHandler(messages []*Message) (Results, error) {
	switch {
	case len(messages) == 1 && handler != nil:
		return toResults(handler(messages[0]), 1)
	case batchHandler == nil && len(messages) == 1:
		return nil, errors.New("no handler; call pumphouse.Handle in an init function")
	case batchHandler == nil:
		return nil, errNoBatches
	}

	given := slices.Clone(messages)
	err := batchHandler(given)
	if _, isList := err.(Results); isList && !slices.Equal(given, messages) {
		return nil, errors.New("the handler has reordered its messages, so its Results are ambiguous; sort a copy")
	}
	return toResults(err, len(messages))
}

func toResults(err error, count int) (Results, error) {
	// We don't use errors.As here. An error that wraps Results may add a failure that affects all messages, such as a
	// failed flush, and we must not lose that.
	results, isList := err.(Results)
	if !isList {
		// A single rejection is usually meant for only one of the messages. So we fail the call, and the host then
		// tries each message alone.
		if count > 1 && decide(err).kind == rejected {
			return nil, err
		}
		results = slices.Repeat(Results{err}, count)
	}

	if len(results) != count {
		return nil, fmt.Errorf("the handler returned Results of the length %d instead of %d", len(results), count)
	}
	for _, result := range results {
		if result != nil && decide(result).kind == failed {
			return nil, result
		}
	}
	return results, nil
}
