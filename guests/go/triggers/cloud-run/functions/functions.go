// Package functions replaces the package of that name in Google's Functions Framework. The original keeps functions in
// a registry that only the framework's web server can read.
//
// The framework's go.mod decides the version of Go, which may be old, so this file uses no recent features.
package functions

import (
	"context"
	"net/http"

	"0pumphouse/google"

	"github.com/cloudevents/sdk-go/v2/event"
)

// CloudEvent registers a function that a handler can run.
func CloudEvent(name string, function func(context.Context, event.Event) error) {
	google.RegisterCloudEvent(name, function)
}

// HTTP registers an HTTP function. Pumphouse can't run those, but a package may have them next to the one that it runs.
func HTTP(name string, _ func(http.ResponseWriter, *http.Request)) { google.RegisterHTTP(name) }

// Typed registers another kind of HTTP function.
func Typed(name string, _ interface{}) { google.RegisterHTTP(name) }
