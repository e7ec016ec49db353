// Package background is a Cloud Run function for tests. It is a "background function", Google's older kind, which takes
// the message instead of a CloudEvent.
package background

import (
	"context"
	"fmt"
	"os"

	"cloud.google.com/go/functions/metadata"
)

var target = os.Getenv("FUNCTION_TARGET")

// PubSubMessage is the event.
type PubSubMessage struct {
	Data []byte `json:"data"`
}

// Describe returns its arguments and variables as an error, so that the test can read them. It succeeds for an empty
// message.
func Describe(ctx context.Context, message PubSubMessage) error {
	meta, err := metadata.FromContext(ctx)
	if err != nil || message.Data == nil {
		return err
	}
	return fmt.Errorf("%s %s %s %s %s %s", target, os.Getenv("FUNCTION_SIGNATURE_TYPE"), message.Data,
		meta.EventID, meta.EventType, meta.Resource.Name)
}
