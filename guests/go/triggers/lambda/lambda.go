// Package lambda runs a program that calls lambda.Start, by serving Lambda's runtime API inside the component.
//
// `pumphouse build` adds it to the standard library, and entry/main.go to the program. See docs/adr/0073-go-lambda.md.
package lambda

import (
	"errors"
	"net/http"
	"os"
	"strings"
	"structs"
	"unsafe"

	"0pumphouse/lambda/environment"
)

var api = runtimeAPI{idle: make(chan struct{}), events: make(chan string)}

var errNoResult = errors.New("the function asked for another event without reporting a result")

func init() { http.WASILocalServers[environment.APIHost] = &api }

// Start runs main until it waits for its first event. This happens during initialization, so the host refuses to deploy
// a version whose setup fails.
func Start(main func()) {
	go func() {
		main()
		println("main returned without calling lambda.Start")
		os.Exit(1)
	}()
	<-api.idle
}

// CheckTrigger fails unless the event comes from the trigger that the function expects: "sqs", "sns", or "" for both.
//
// Go ignores unknown fields in JSON. So a function would read the other trigger's record as an empty one, and its
// success would remove the message.
func CheckTrigger(event, expected string) error {
	actual := "sqs"
	if strings.Contains(event, `"EventSource":"aws:sns"`) {
		actual = "sns"
	}
	if expected == "" || expected == actual {
		return nil
	}
	return errors.New("the function expects another event; its configuration needs `lambda_trigger = \"" + expected + "\"`")
}

// Invoke passes an event to the function. As on Lambda, the call lasts until the function asks for the next one.
func Invoke(event string) error {
	api.result = errNoResult
	api.events <- event
	<-api.idle
	return api.result
}

// Event returns the call's messages as a Lambda event in JSON. It fails if the host can't convert them.
func Event() (string, error) {
	result := new(struct {
		_      structs.HostLayout
		failed uint8
		text   environment.Text
	})
	abiEvent(unsafe.Pointer(result))

	if result.failed != 0 {
		return "", errors.New(result.text.String())
	}
	return result.text.String(), nil
}

//go:wasmimport pumphouse:aws/lambda@1.0.0 event
func abiEvent(to unsafe.Pointer)
