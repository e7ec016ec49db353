// Package functions replaces the package of Google's Functions Framework, whose registry only its web server can read.
// The framework's go.mod decides the version of the language, so it uses no recent features.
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

// HTTP registers a function that a handler can't run. A package may have both kinds.
func HTTP(name string, _ func(http.ResponseWriter, *http.Request)) { google.RegisterHTTP(name) }

// Typed registers another kind of HTTP function.
func Typed(name string, _ interface{}) { google.RegisterHTTP(name) }
