package lambda

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"internal/host"
	"io"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"0pumphouse/lambda/environment"
)

// runtimeAPI imitates the HTTP API from which aws-lambda-go fetches events, and to which it reports results. See
// https://docs.aws.amazon.com/lambda/latest/dg/runtimes-api.html.
type runtimeAPI struct {
	// idle gets a value whenever the function asks for its next event.
	idle   chan struct{}
	events chan string
	// result is what the function has reported for the current event.
	result error
}

func (api *runtimeAPI) RoundTrip(request *http.Request) (*http.Response, error) {
	var body []byte
	if request.Body != nil {
		defer request.Body.Close()

		var err error
		if body, err = io.ReadAll(request.Body); err != nil {
			return nil, err
		}
	}

	if !strings.HasPrefix(request.URL.Path, "/2018-06-01/runtime/invocation/") {
		return nil, errors.New("handlers can't use Lambda's extensions")
	}
	switch path.Base(request.URL.Path) {
	case "next":
		api.idle <- struct{}{}
		event := <-api.events
		host.JoinMessage()
		return newResponse(http.StatusOK, eventHeaders(), event), nil
	case "response":
		api.result = readResponse(body)
		// A streamed response can fail halfway. The library then reports the error in a trailer.
		if report := request.Trailer.Get("Lambda-Runtime-Function-Error-Body"); report != "" {
			decoded, _ := base64.StdEncoding.DecodeString(report)
			api.result = readError(decoded)
		}
	case "error":
		api.result = readError(body)
	default:
		return newResponse(http.StatusNotFound, http.Header{}, ""), nil
	}
	return newResponse(http.StatusAccepted, http.Header{}, ""), nil
}

func newResponse(status int, headers http.Header, body string) *http.Response {
	return &http.Response{
		StatusCode:    status,
		Header:        headers,
		ContentLength: int64(len(body)),
		Body:          io.NopCloser(strings.NewReader(body)),
	}
}

func eventHeaders() http.Header {
	deadline := time.Now().UnixMilli() + environment.RemainingMilliseconds()
	return http.Header{
		"Lambda-Runtime-Aws-Request-Id":       {newUUID()},
		"Lambda-Runtime-Deadline-Ms":          {strconv.FormatInt(deadline, 10)},
		"Lambda-Runtime-Invoked-Function-Arn": {environment.FunctionARN},
	}
}

func newUUID() string {
	var id [16]byte
	rand.Read(id[:])
	id[6] = id[6]&0x0f | 0x40 // version 4
	id[8] = id[8]&0x3f | 0x80 // the variant of RFC 9562
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}
