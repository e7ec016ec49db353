// A Lambda function that tests libraries in a handler. The message's body names the library to use. The function also
// calls the Pumphouse SDK, to show that both work together.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"

	"orders/pumphouse"
)

var jobs = map[string]func() error{
	"aws-lambda-go": func() error { return nil }, // readName is this library's test
	"net/http":      callHttpbin,
	"aws-sdk-go-v2": storeObject,
}

func main() { lambda.StartHandlerFunc(handle) }

func handle(_ context.Context, event json.RawMessage) (any, error) {
	name, err := readName(event)
	if err != nil {
		return nil, err
	}
	pumphouse.Log(pumphouse.Info, name)
	return nil, jobs[name]()
}

// readName returns the message's body. It also tests aws-lambda-go: it fails unless that library's type for SQS or SNS
// events has a field for everything in the host's event.
func readName(event json.RawMessage) (string, error) {
	decode := func(value any) error {
		decoder := json.NewDecoder(bytes.NewReader(event))
		decoder.DisallowUnknownFields()
		return decoder.Decode(value)
	}

	var sqs events.SQSEvent
	sqsError := decode(&sqs)
	if sqsError == nil {
		return sqs.Records[0].Body, nil
	}

	var sns events.SNSEvent
	if snsError := decode(&sns); snsError != nil {
		return "", errors.Join(sqsError, snsError)
	}
	return sns.Records[0].SNS.Message, nil
}
