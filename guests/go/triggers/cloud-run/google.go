// Package google runs a Cloud Run function for Pub/Sub.
//
// `pumphouse build` adds it to the standard library, so it can't import Google's types. See
// docs/adr/0108-go-cloud-run-functions.md.
package google

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"0pumphouse/google/environment"
)

var errHTTP = errors.New("handlers get messages, not HTTP requests; use a function that takes a CloudEvent")

var (
	eventFunctions = map[string]any{}
	httpFunctions  []string
)

// RegisterCloudEvent implements functions.CloudEvent.
func RegisterCloudEvent(name string, function any) {
	if eventFunctions[name] != nil {
		exit(fmt.Errorf("two functions are registered as %s", name))
	}
	eventFunctions[name] = function
}

// RegisterHTTP records only the name, so that the linker can drop the function.
func RegisterHTTP(name string) { httpFunctions = append(httpFunctions, name) }

// Function is a function with a valid signature.
type Function struct {
	value           reflect.Value
	takesCloudEvent bool
}

// Load finds the function to call. If that fails, it exits, so that the host refuses to deploy this version. The
// argument is the value that the user's package exports under the entry point's name, or nil.
func Load(exported any) Function {
	name, found, err := find(environment.EntryPoint, exported)
	if err != nil {
		exit(err)
	}
	function, err := checkSignature(found)
	if err != nil {
		exit(fmt.Errorf("can't call %s: %w", name, err))
	}

	environment.SetDefault("FUNCTION_TARGET", name)
	if function.takesCloudEvent {
		environment.SetDefault("FUNCTION_SIGNATURE_TYPE", "cloudevent")
	} else {
		environment.SetDefault("FUNCTION_SIGNATURE_TYPE", "event")
	}
	return function
}

func exit(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

func find(entry string, exported any) (name string, function any, err error) {
	names := slices.Sorted(maps.Keys(eventFunctions))
	choices := strings.Join(names, " or ")

	switch {
	case eventFunctions[entry] != nil:
		return entry, eventFunctions[entry], nil
	case slices.Contains(httpFunctions, entry):
		return "", nil, errHTTP
	case exported != nil:
		return entry, exported, nil
	case len(names) == 0 && len(httpFunctions) > 0:
		return "", nil, errHTTP
	case len(names) == 0:
		return "", nil, errors.New("no function is registered; call functions.CloudEvent in init, or use --entry with an exported function")
	case entry != "":
		return "", nil, fmt.Errorf("no function is registered as %s; use --entry with %s", entry, choices)
	case len(names) > 1:
		return "", nil, fmt.Errorf("several functions are registered; use --entry with %s", choices)
	}
	return names[0], eventFunctions[names[0]], nil
}

func checkSignature(function any) (Function, error) {
	signature := reflect.TypeOf(function)
	hasTwoParameters := signature.Kind() == reflect.Func && signature.NumIn() == 2
	if hasTwoParameters && signature.In(0).PkgPath() == "net/http" {
		return Function{}, errHTTP
	}
	if !hasTwoParameters || !reflect.TypeFor[context.Context]().AssignableTo(signature.In(0)) ||
		signature.NumOut() != 1 || signature.Out(0) != reflect.TypeFor[error]() {
		return Function{}, errors.New("a Cloud Run function takes a context and an event, and returns an error")
	}

	event := signature.In(1)
	if event.Kind() == reflect.Pointer {
		event = event.Elem()
	}
	if isLambdaEvent(event) {
		return Function{}, errors.New("it takes Lambda's event; use --entry with the folder of the program that calls lambda.Start")
	}
	return Function{reflect.ValueOf(function), strings.HasPrefix(event.PkgPath(), "github.com/cloudevents/sdk-go")}, nil
}

// isLambdaEvent recognizes Lambda's event types for SQS and SNS. We refuse a function that takes one, because it would
// find no records in Google's event, and acknowledge the message without handling it.
func isLambdaEvent(event reflect.Type) bool {
	if event.Kind() != reflect.Struct {
		return false
	}
	return event.NumField() == 1 && event.Field(0).Name == "Records"
}

// Invoke passes the current message to the function. As on Google, the context ends when the function returns.
func (f Function) Invoke() error {
	remaining := time.Duration(environment.RemainingMilliseconds()) * time.Millisecond
	ctx, cancel := context.WithTimeout(context.Background(), remaining)
	defer cancel()

	event := environment.CloudEvent()
	if !f.takesCloudEvent {
		var err error
		if ctx, event, err = toBackgroundEvent(ctx, event); err != nil {
			return fmt.Errorf("can't convert the CloudEvent: %w", err)
		}
	}

	argument := reflect.New(f.value.Type().In(1))
	if err := json.Unmarshal(event, argument.Interface()); err != nil {
		return fmt.Errorf("the event doesn't fit the function's parameter: %w", err)
	}
	results := f.value.Call([]reflect.Value{reflect.ValueOf(ctx), argument.Elem()})
	err, _ := results[0].Interface().(error)
	return err
}
