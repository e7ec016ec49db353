// Requests with net/http, and the helpers that other topics use for their requests.
package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
)

func init() {
	register("http", Cases{
		"sendsJSONWithToken":  sendsJSONWithToken,
		"followsRedirect":     followsRedirect,
		"unpacksGzipResponse": unpacksGzipResponse,
		"timesOutSlowRequest": timesOutSlowRequest,
	})
}

func serverURL(path string) string {
	return os.Getenv("SERVER_URL") + path
}

func readBody(response *http.Response) string {
	defer response.Body.Close()
	return string(must(io.ReadAll(response.Body)))
}

func post(url, body string) string {
	return readBody(must(http.Post(url, "text/plain", strings.NewReader(body))))
}

func sendsJSONWithToken(Message) any {
	request := must(http.NewRequest(http.MethodPut, serverURL("/echo"), strings.NewReader(`{"order":1042}`)))
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer token")

	client := http.Client{Timeout: 30 * time.Second}
	response := must(client.Do(request))
	return []any{response.Status, response.Header.Values("Set-Cookie"), readBody(response)}
}

func followsRedirect(Message) any {
	return post(serverURL("/redirect?status=307&to=/echo"), "order 1042")
}

func unpacksGzipResponse(Message) any {
	return readBody(must(http.Get(serverURL("/gzip"))))
}

func timesOutSlowRequest(Message) any {
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()

	request := must(http.NewRequestWithContext(ctx, http.MethodGet, serverURL("/never"), nil))
	response, err := http.DefaultClient.Do(request)
	if errors.Is(err, context.DeadlineExceeded) {
		return "timed out"
	}
	return readBody(must(response, err))
}
