// Package background is a Cloud Run function of the older kind, for tests.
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

// Describe returns what it got as an error, unless the message is empty.
func Describe(ctx context.Context, message PubSubMessage) error {
	meta, err := metadata.FromContext(ctx)
	if err != nil || message.Data == nil {
		return err
	}
	return fmt.Errorf("%s %s %s %s %s %s", target, os.Getenv("FUNCTION_SIGNATURE_TYPE"), message.Data,
		meta.EventID, meta.EventType, meta.Resource.Name)
}
