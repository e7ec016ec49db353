package google

import (
	"context"
	"encoding/json"
	"strings"
	"time"
)

// WithMetadata returns a context in which Google's metadata.FromContext finds the event's details. It is nil unless the
// function imports the package metadata; see entry/metadata.go.
var WithMetadata func(ctx context.Context, id string, published time.Time, topic string) context.Context

// toBackgroundEvent converts a CloudEvent to the arguments of a "background function", Google's older kind. Google's
// Functions Framework does the same.
func toBackgroundEvent(ctx context.Context, cloudEvent []byte) (context.Context, []byte, error) {
	var event struct {
		ID, Source string
		Time       time.Time
		Data       struct{ Message map[string]json.RawMessage }
	}
	if err := json.Unmarshal(cloudEvent, &event); err != nil {
		return nil, nil, err
	}
	if WithMetadata != nil {
		ctx = WithMetadata(ctx, event.ID, event.Time, strings.TrimPrefix(event.Source, "//pubsub.googleapis.com/"))
	}

	delete(event.Data.Message, "messageId")
	delete(event.Data.Message, "publishTime")
	message, err := json.Marshal(event.Data.Message)
	return ctx, message, err
}
