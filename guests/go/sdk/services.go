//go:build go1.24

package pumphouse

import (
	"fmt"
	"strings"
	"time"
)

// Secret returns a secret from `grants.secrets`. It panics if there is none; LookupSecret doesn't.
func Secret(name string) string {
	value, found := LookupSecret(name)
	if !found {
		panic(fmt.Sprintf("no secret %q%s", name, valueAdvice(name)))
	}
	return value
}

// Setting returns a setting from `grants.settings`. It panics if there is none; LookupSetting doesn't.
func Setting(name string) string {
	value, found := LookupSetting(name)
	if !found {
		panic(fmt.Sprintf("no setting %q%s", name, valueAdvice(name)))
	}
	return value
}

// Hold asks the subscription to start no calls for this long, at most 10 minutes. The hold begins when the handler
// returns.
//
// After calling Hold, return Defer(). The handler gets the message again after the hold, and that delivery doesn't
// count towards `max_deliveries`.
func Hold(duration time.Duration) { hold(max(duration, 0)) }

// Request is an HTTP request.
type Request struct {
	// Method defaults to GET, or to POST if there is a body.
	Method  string
	URL     string
	Headers map[string]string
	Body    []byte
}

// Response is a complete HTTP response.
type Response struct {
	Status int
	// Headers have lowercase names.
	Headers []Header
	Body    []byte
}

// Header returns the first header with this name, ignoring case, and whether it exists.
func (r *Response) Header(name string) (string, bool) {
	return findHeader(r.Headers, strings.ToLower(name))
}

// JSON parses the response's body. Unlike with Message.JSON, returning its error doesn't reject the message.
func (r *Response) JSON(value any) error {
	if err := unmarshal(r.Body, value); err != nil {
		return Errorf("the response with status %d isn't the expected JSON: %w", r.Status, err)
	}
	return nil
}

// Fetch sends a request and waits for the response. It needs `grants.http`. A status such as 500 isn't an error.
func Fetch(request Request) (*Response, error) {
	if request.Method == "" {
		request.Method = "GET"
		if request.Body != nil {
			request.Method = "POST"
		}
	}
	return fetch(request)
}
