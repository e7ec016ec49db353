// Package job is an ordinary Cloud Run function that uses Google's clients over REST.
package job

import (
	"context"
	"fmt"
	"io"
	"runtime"

	"cloud.google.com/go/bigquery"
	"cloud.google.com/go/compute/metadata"
	"cloud.google.com/go/firestore"
	pubsub "cloud.google.com/go/pubsub/v2/apiv1"
	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	secretmanager "cloud.google.com/go/secretmanager/apiv1"
	"cloud.google.com/go/secretmanager/apiv1/secretmanagerpb"
	"cloud.google.com/go/storage"
	"github.com/GoogleCloudPlatform/functions-framework-go/functions"
	"github.com/cloudevents/sdk-go/v2/event"
	"google.golang.org/api/idtoken"
)

func init() { functions.CloudEvent("job", job) }

func job(ctx context.Context, _ event.Event) error {
	project := must(metadata.ProjectIDWithContext(ctx))

	copyObject(ctx)
	insertRow(ctx)
	readSecret(ctx, project)
	publish(ctx, project)
	storeDocument(ctx)

	tokens := must(idtoken.NewTokenSource(ctx, "https://service.example.com"))
	expect(must(tokens.Token()).Valid(), true)

	if runtime.GOOS == "wasip1" {
		checkGRPC(ctx, project)
	}
	return nil
}

func copyObject(ctx context.Context) {
	client := must(storage.NewClient(ctx))
	defer client.Close()
	bucket := client.Bucket("orders")

	reader := must(bucket.Object("input.txt").NewReader(ctx))
	defer reader.Close()
	text := must(io.ReadAll(reader))
	expect(string(text), "hello")

	writer := bucket.Object("output.txt").NewWriter(ctx)
	must(writer.Write(text))
	expect(writer.Close(), nil)
}

type order struct{ id, text string }

func (o order) Save() (row map[string]bigquery.Value, insertID string, err error) {
	return map[string]bigquery.Value{"id": o.id, "text": o.text}, o.id, nil
}

func insertRow(ctx context.Context) {
	client := must(bigquery.NewClient(ctx, bigquery.DetectProjectID))
	defer client.Close()

	expect(client.Dataset("shop").Table("orders").Inserter().Put(ctx, order{"1", "hello"}), nil)
}

func readSecret(ctx context.Context, project string) {
	client := must(secretmanager.NewRESTClient(ctx))
	defer client.Close()

	request := &secretmanagerpb.AccessSecretVersionRequest{Name: "projects/" + project + "/secrets/token/versions/latest"}
	expect(string(must(client.AccessSecretVersion(ctx, request)).Payload.Data), "s3cret")
}

func publish(ctx context.Context, project string) {
	client := must(pubsub.NewTopicAdminRESTClient(ctx))
	defer client.Close()

	response := must(client.Publish(ctx, &pubsubpb.PublishRequest{
		Topic:    "projects/" + project + "/topics/results",
		Messages: []*pubsubpb.PubsubMessage{{Data: []byte("hello")}},
	}))
	expect(len(response.MessageIds), 1)
}

func storeDocument(ctx context.Context) {
	client := must(firestore.NewRESTClient(ctx, firestore.DetectProjectID))
	defer client.Close()

	document := client.Doc("orders/1")
	must(document.Set(ctx, map[string]any{"text": "hello"}))
	expect(must(document.Get(ctx)).Data()["text"], "hello")
}

func must[T any](value T, err error) T {
	expect(err, nil)
	return value
}

func expect(actual, expected any) {
	if actual != expected {
		panic(fmt.Sprintf("expected %v, got %v", expected, actual))
	}
}
