// A Lambda function with old versions of its libraries. The message names the one that does its job.
package main

import (
	"bytes"
	"context"
	"fmt"
	"io/ioutil"
	"os"
	"strings"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-lambda-go/lambdacontext"
	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/sirupsen/logrus"
)

func main() {
	settings := aws.NewConfig().WithEndpoint(os.Getenv("AWS_ENDPOINT_URL")).WithS3ForcePathStyle(true)
	storage := s3.New(session.Must(session.NewSession(settings)))

	jobs := map[string]func(context.Context) error{
		"aws-lambda-go 1.23": readContext,
		"aws-sdk-go":         func(ctx context.Context) error { return storeObject(ctx, storage) },
		"logrus":             writeLog,
	}
	lambda.StartWithContext(context.Background(), func(ctx context.Context, event events.SQSEvent) error {
		return jobs[event.Records[0].Body](ctx)
	})
}

func readContext(ctx context.Context) error {
	call, _ := lambdacontext.FromContext(ctx)
	if !strings.HasSuffix(call.InvokedFunctionArn, ":function:jobs") || lambdacontext.FunctionName != "jobs" {
		return fmt.Errorf("unexpected context of %q: %+v", lambdacontext.FunctionName, call)
	}
	return ctx.Err()
}

func storeObject(ctx context.Context, storage *s3.S3) error {
	bucket, key := aws.String("go-v1"), aws.String("orders/1.txt")
	if _, err := storage.CreateBucketWithContext(ctx, &s3.CreateBucketInput{Bucket: bucket}); err != nil {
		return err
	}
	input := &s3.PutObjectInput{Bucket: bucket, Key: key, Body: strings.NewReader("order")}
	if _, err := storage.PutObjectWithContext(ctx, input); err != nil {
		return err
	}

	object, err := storage.GetObjectWithContext(ctx, &s3.GetObjectInput{Bucket: bucket, Key: key})
	if err != nil {
		return err
	}
	defer object.Body.Close()

	read, err := ioutil.ReadAll(object.Body)
	if err == nil && string(read) != "order" {
		return fmt.Errorf("read %q", read)
	}
	return err
}

func writeLog(context.Context) error {
	var written bytes.Buffer
	logger := logrus.New()
	logger.SetOutput(&written)
	logger.WithField("order", 1).Info("stored")

	if !strings.HasSuffix(written.String(), " level=info msg=stored order=1\n") {
		return fmt.Errorf("wrote %q", written.String())
	}
	return nil
}
