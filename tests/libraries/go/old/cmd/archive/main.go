// A Lambda function that tests old versions of two libraries. The message's body names the library to use.
package main

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-lambda-go/lambdacontext"
	"github.com/sirupsen/logrus"
)

func main() {
	jobs := map[string]func(context.Context) error{
		"aws-lambda-go 1.23": readContext,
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
