// This file gives a Cloud Run function the event's details through Google's package metadata. The build adds it only if
// the function imports that package, because go.mod may not list the package otherwise.

package main

import (
	"context"
	"time"

	"0pumphouse/google"

	"cloud.google.com/go/functions/metadata"
)

func init() {
	google.WithMetadata = func(ctx context.Context, id string, published time.Time, topic string) context.Context {
		return metadata.NewContext(ctx, &metadata.Metadata{
			EventID:   id,
			Timestamp: published,
			EventType: "google.pubsub.topic.publish",
			Resource: &metadata.Resource{
				Service: "pubsub.googleapis.com",
				Name:    topic,
				Type:    "type.googleapis.com/google.pubsub.v1.PubsubMessage",
			},
		})
	}
}
