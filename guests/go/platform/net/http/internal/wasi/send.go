package wasi

import (
	"context"
	"errors"
	"internal/host"
	"io"
	"runtime"
	"unicode/utf8"
	"unsafe"
)

// Header is one line of a request's or response's headers.
type Header struct{ Name, Value string }

// Request is a request whose headers are valid.
type Request struct {
	Method    string
	IsHTTPS   bool
	Authority string
	Path      string
	Headers   []Header
	// Body may be nil. Send closes it.
	Body io.ReadCloser
	// Length is the body's length in bytes, or -1 if it is unknown.
	Length int64
	// OnSent is called when the host has all of the request.
	OnSent func()
}

// Response is a response whose body may still be on its way.
type Response struct {
	Status  int
	Headers []Header
	Body    *Body
}

var errInvalidTarget = errors.New("net/http: invalid method or URL")

// unanswered is a semaphore for the requests that wait for their response. Each needs up to five of an instance's 1,024
// handles, so further requests must wait for their turn.
var unanswered = make(chan struct{}, 128)

// Send returns when the response's headers have arrived. It cancels the context if the request's body fails, and
// when the response's body ends.
func Send(ctx context.Context, cancel context.CancelCauseFunc, request *Request) (*Response, error) {
	select {
	case unanswered <- struct{}{}:
		defer func() { <-unanswered }()
	case <-ctx.Done():
	}

	ctx = host.WithTarget(ctx, &host.Target{Method: request.Method, Server: request.Authority})
	if canSendWhole(request) {
		return sendWhole(ctx, cancel, request)
	}
	return sendStreamed(ctx, cancel, request)
}

func sendStreamed(ctx context.Context, cancel context.CancelCauseFunc, request *Request) (*Response, error) {
	future, body, err := start(ctx, request)
	if err != nil {
		if request.Body != nil {
			request.Body.Close()
		}
		return nil, err
	}
	defer dropFuture(future)

	if request.Body == nil {
		request.OnSent()
	} else {
		go upload(ctx, cancel, request, body)
	}

	if err := host.Wait(ctx, subscribeToFuture(future)); err != nil {
		return nil, err
	}
	return receive(ctx, cancel, future)
}

// start hands the request to the host, and returns the future for its response. The handle `body` is valid only if the
// request has a body.
func start(ctx context.Context, request *Request) (future, body handle, err error) {
	host.Release()
	if ctx.Err() != nil {
		return 0, 0, context.Cause(ctx)
	}

	fields, err := newFields(request.Headers)
	if err != nil {
		return 0, 0, err
	}
	outgoing := newRequest(fields)
	if !setTarget(outgoing, request) {
		dropRequest(outgoing)
		return 0, 0, errInvalidTarget
	}
	if request.Body != nil {
		body = child(requestBody, outgoing)
	}

	var sent result
	sendRequest(outgoing, false, 0, &sent)
	if sent.tag(0) != 0 {
		if request.Body != nil {
			dropOutgoingBody(body)
		}
		return 0, 0, errorAt(&sent, 8)
	}
	return sent.handle(8), body, nil
}

func newFields(headers []Header) (handle, error) {
	defer runtime.KeepAlive(headers)
	entries := make([][2]list, len(headers))
	for at, header := range headers {
		entries[at] = [2]list{listOf(header.Name), listOf(header.Value)}
	}

	var fields result
	fieldsFromList(unsafe.Pointer(unsafe.SliceData(entries)), uint32(len(entries)), &fields)
	if fields.tag(0) != 0 {
		return 0, errors.New("net/http: the host refuses one of the headers, such as Proxy-Authorization")
	}
	return fields.handle(4), nil
}

func setTarget(outgoing handle, request *Request) (isValid bool) {
	const otherMethod = 9 // the host recognizes the usual methods by their names
	scheme := uint32(0)
	if request.IsHTTPS {
		scheme = 1
	}

	// Check for UTF-8 first, because passing any other string to the host would trap, which ends the instance.
	return utf8.ValidString(request.Method) && !setMethod(outgoing, otherMethod, request.Method) &&
		utf8.ValidString(request.Authority) && !setAuthority(outgoing, true, request.Authority) &&
		utf8.ValidString(request.Path) && !setPath(outgoing, true, request.Path) &&
		!setScheme(outgoing, true, scheme, "")
}

// receive takes the response from a future that is ready.
func receive(ctx context.Context, cancel context.CancelCauseFunc, future handle) (*Response, error) {
	var answer result
	futureResponse(future, &answer)
	// The answer is an option<result<result<incoming-response, error-code>>>. The innermost tag is at offset 16.
	if answer.tag(16) != 0 {
		return nil, errorAt(&answer, 24)
	}

	incoming := answer.handle(24)
	defer dropResponse(incoming)
	fields := responseFields(incoming)
	defer dropFields(fields)

	response := &Response{Status: int(responseStatus(incoming))}
	var entries result
	fieldsEntries(fields, &entries)
	for _, entry := range host.Items[[2]list](entries.list(0)) {
		header := Header{string(host.Items[byte](entry[0])), string(host.Items[byte](entry[1]))}
		response.Headers = append(response.Headers, header)
	}

	response.Body = &Body{ctx: ctx, cancel: cancel, parent: child(responseBody, incoming)}
	response.Body.open(child(incomingBodyStream, response.Body.parent))
	return response, nil
}
