package job

import (
	"context"
	"fmt"
	"strings"

	"cloud.google.com/go/pubsub/v2"
	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
)

// checkGRPC expects that a client for gRPC can be created, and that its calls fail with advice.
func checkGRPC(ctx context.Context, project string) {
	client := must(pubsub.NewClient(ctx, project))
	defer client.Close()

	_, err := client.TopicAdminClient.GetTopic(ctx, &pubsubpb.GetTopicRequest{})
	expectAdvice(err, "NewRESTClient")

	defer func() { expectAdvice(recover(), "NewTopicAdminRESTClient") }()
	client.Publisher("results").Publish(ctx, &pubsub.Message{Data: []byte("never sent")})
}

func expectAdvice(failure any, advice string) {
	if !strings.Contains(fmt.Sprint(failure), advice) {
		panic(fmt.Sprintf("expected a failure that names %s, got %v", advice, failure))
	}
}
