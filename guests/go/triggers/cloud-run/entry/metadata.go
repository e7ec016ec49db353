// The build adds this file only if the function imports the package metadata. Otherwise go.mod may lack it.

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
