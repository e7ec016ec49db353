// Package registered is a Cloud Run function for tests. The message's ID chooses what it does.
package registered

import (
	"context"
	"fmt"
	"net/http"
	"os"

	"github.com/GoogleCloudPlatform/functions-framework-go/functions"
	"github.com/cloudevents/sdk-go/v2/event"
)

var service = os.Getenv("K_SERVICE")

func init() {
	functions.HTTP("page", http.NotFound)
	if os.Getenv("SETUP") != "http" {
		functions.CloudEvent("first", handle)
	}
	if os.Getenv("SETUP") == "several" {
		functions.CloudEvent("second", handle)
	}
}

func handle(_ context.Context, e event.Event) error {
	switch e.ID() {
	case "succeed":
		return nil
	case "panic":
		panic("on purpose")
	case "variables":
		return fmt.Errorf("%s %s %s", service, os.Getenv("FUNCTION_TARGET"), os.Getenv("FUNCTION_SIGNATURE_TYPE"))
	}

	var data struct{ Message struct{ Data []byte } }
	if err := e.DataAs(&data); err != nil {
		return err
	}
	return fmt.Errorf("%s %x", e.Type(), data.Message.Data)
}
