package main

import (
	"errors"
	"os"

	"orders/pumphouse"
)

func init() {
	if os.Getenv("NO_BATCHES") == "" {
		pumphouse.HandleBatch(probeBatch)
	}
}

// probeBatch exercises batches for tests. The first message's ID says how.
func probeBatch(messages []*pumphouse.Message) error {
	switch messages[0].ID {
	case "each":
		answers := map[string]error{"defer": pumphouse.Defer(), "reject": pumphouse.Reject("invalid")}
		results := make(pumphouse.Results, len(messages))
		for at, message := range messages {
			event := pumphouse.OutgoingMessage{Body: []byte(message.ID), CausedBy: message}
			if err := pumphouse.Publish("audit", event); err != nil {
				return err
			}
			results[at] = answers[string(message.Body)]
		}
		return results
	case "short":
		return pumphouse.Results{nil}
	case "wrapped":
		return errors.Join(make(pumphouse.Results, len(messages)), errors.New("the flush failed"))
	case "reject-all":
		return pumphouse.Reject("too large")
	case "without-cause":
		_ = pumphouse.Publish("audit", pumphouse.OutgoingMessage{}) // the call must fail anyway
	}
	return nil
}
