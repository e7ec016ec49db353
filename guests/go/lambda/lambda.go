// Package lambda runs a program that calls lambda.Start, by serving Lambda's runtime API inside the component.
//
// `pumphouse build` adds it to the standard library, and entry/main.go to the program. See docs/adr/0073-go-lambda.md.
package lambda

import (
	"errors"
	"net/http"
	"os"
	"structs"
	"unsafe"

	"0pumphouse/lambda/environment"
)

var api = runtimeAPI{idle: make(chan struct{}), events: make(chan string)}

var errNoResult = errors.New("the function asked for another event without reporting a result")

func init() { http.WASILocalServers[environment.APIHost] = &api }

// Start runs main until it waits for its first event. So a host refuses a version whose setup fails.
func Start(main func()) {
	go func() {
		main()
		println("main returned without calling lambda.Start")
		os.Exit(1)
	}()
	<-api.idle
}

// Invoke passes an event to the function. As on Lambda, the call lasts until the function asks for the next one.
func Invoke(event string) error {
	api.result = errNoResult
	api.events <- event
	<-api.idle
	return api.result
}

// Event returns the current message as JSON, or why it can't be an event.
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

//go:wasmimport pumphouse:handler/lambda@1.0.0 sqs-event
func abiEvent(to unsafe.Pointer)
