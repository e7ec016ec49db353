// An ordinary Lambda function for tests, which also exercises net and net/http. It isn't part of `orders`, because
// net/http makes a component much larger.
//
// The message's ID names a probe, which is one action to test. Most probes return their result as an error, because the
// test can read an error's text.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing/iotest"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-lambda-go/lambdacontext"
)

var steps []string

func init() { steps = append(steps, "init") }

func main() {
	switch os.Getenv("SETUP") {
	case "fails":
		log.Fatal("TABLE isn't set")
	case "returns":
		return
	}

	defer func() { steps = append(steps, fmt.Sprint("deferred ", recover())) }()
	steps = append(steps, "main")

	// Waiting for a signal must not stall the requests of the probes.
	_, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	stop()
	lambda.StartWithOptions(handle, lambda.WithEnableSIGTERM(func() {}))
}

func handle(ctx context.Context, event events.SQSEvent) (any, error) {
	record := event.Records[0]
	switch record.MessageId {
	case "steps":
		steps = append(steps, "call")
		return nil, fmt.Errorf("%v", steps)
	case "context":
		return nil, errors.New(describe(ctx))
	case "arguments":
		flag.Parse()
		return nil, fmt.Errorf("%v", os.Args)
	case "random":
		buffer := make([]byte, 200_000)
		rand.Read(buffer)
		return nil, fmt.Errorf("has a gap: %v", bytes.Contains(buffer, make([]byte, 16)))
	case "tables":
		return nil, errors.New(tables())
	case "background":
		go backgroundActions[record.Body]()
		return nil, nil
	case "succeed":
		return events.SQSEventResponse{}, nil
	case "keep":
		keepSockets()
		return nil, nil
	case "end-output":
		return nil, errors.Join(idleConn.CloseWrite(), watchedConn.CloseWrite())
	case "retry":
		failure := events.SQSBatchItemFailure{ItemIdentifier: record.MessageId}
		return events.SQSEventResponse{BatchItemFailures: []events.SQSBatchItemFailure{failure}}, nil
	case "respond":
		return json.RawMessage(record.Body), nil
	case "stream":
		return io.MultiReader(strings.NewReader("half"), iotest.ErrReader(errors.New("the stream failed"))), nil
	case "panic":
		var prices map[string]int
		prices[record.Body] = 1
	case "fatal":
		log.Fatal("the table is gone")
	}

	if probe, found := socketProbes[record.MessageId]; found {
		return nil, errors.New(probe())
	}
	return nil, errors.New(httpProbes[record.MessageId]())
}

func describe(ctx context.Context) string {
	call, _ := lambdacontext.FromContext(ctx)
	deadline, _ := ctx.Deadline()
	remaining := time.Until(deadline)
	return fmt.Sprintln(lambdacontext.FunctionName, lambdacontext.MemoryLimitInMB, call.InvokedFunctionArn,
		len(call.AwsRequestID), 10*time.Second < remaining && remaining <= time.Minute)
}
