package wasi

import (
	"bytes"
	"context"
	"internal/host"
	"strings"
	"sync"
	"unicode/utf8"
	"unsafe"
)

// This file sends a request together with its whole body, in one call of the host's interface pumphouse:requests. That
// needs a body of known length, up to maxWholeBodyBytes. send.go streams all other requests through wasi:http.

// maxWholeBodyBytes is the host's limit for such a body. A larger one would trap, which ends the instance.
const maxWholeBodyBytes = 64 << 10

// buffers has buffers for request bodies. We reuse them, because new ones for many concurrent requests could fill the
// memory before the next garbage collection.
var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func canSendWhole(request *Request) bool {
	if request.Length < 0 || request.Length > maxWholeBodyBytes {
		return false
	}

	// The host gets one URL, and splits it again. These characters could make it find a different authority or path.
	return !strings.ContainsAny(request.Authority, `/\?#@`) &&
		strings.HasPrefix(request.Path, "/") && !strings.Contains(request.Path, "#")
}

func sendWhole(ctx context.Context, cancel context.CancelCauseFunc, request *Request) (*Response, error) {
	pollable, err := readAndStart(ctx, cancel, request)
	if err != nil {
		return nil, err
	}
	request.OnSent()

	if err := host.WaitWithoutDropping(ctx, pollable); err != nil {
		host.DropPollable(pollable)
		return nil, err
	}

	var answer result
	finishRequest(pollable, &answer)
	if answer.tag(0) != 0 {
		return nil, errorAt(&answer, 8)
	}

	headers, buffered := host.Items[byte](answer.list(12)), host.Items[byte](answer.list(20))
	body := &Body{ctx: ctx, cancel: cancel, buffered: buffered}
	if hasRest := answer.tag(28) != 0; hasRest {
		body.open(answer.handle(32))
	}
	return &Response{Status: int(answer.uint16(8)), Headers: decodeHeaders(headers), Body: body}, nil
}

// readAndStart reads the request's body, starts the request, and returns the pollable for its response. It reads in
// another goroutine, so that it can return when the context ends, even if a read is blocked.
func readAndStart(ctx context.Context, cancel context.CancelCauseFunc, request *Request) (handle, error) {
	if request.Body == nil {
		return startWhole(ctx, request)
	}

	started := make(chan handle)
	go func() {
		defer request.Body.Close()
		pollable, err := startWhole(ctx, request)
		if err != nil {
			cancel(err)
			return
		}

		select {
		case started <- pollable:
		case <-ctx.Done():
			host.DropPollable(pollable)
		}
	}()

	select {
	case pollable := <-started:
		return pollable, nil
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

func startWhole(ctx context.Context, request *Request) (pollable handle, err error) {
	host.Release()
	scheme := "http://"
	if request.IsHTTPS {
		scheme = "https://"
	}
	url := scheme + request.Authority + request.Path
	// Passing a string that isn't UTF-8 to the host would trap.
	if !utf8.ValidString(request.Method) || !utf8.ValidString(url) {
		return none, errInvalidTarget
	}

	body := buffers.Get().(*bytes.Buffer)
	defer buffers.Put(body)
	body.Reset()
	if request.Body != nil && ctx.Err() == nil {
		body.Grow(int(request.Length) + bytes.MinRead)
		if err := copyBody(body, request); err != nil {
			return none, err
		}
	}
	if ctx.Err() != nil {
		return none, context.Cause(ctx)
	}

	kind := emptyBody
	if body.Len() > 0 {
		kind = bytesBody
	}
	headers := encodeHeaders(request.Headers)
	return startRequest(request.Method, url, headers, kind, unsafe.SliceData(body.Bytes()), uint32(body.Len()), 0, 0), nil
}

// encodeHeaders returns a line `name:value` for each header. A value may have any bytes, but the host takes only UTF-8.
// So each byte becomes the character with that number, as in Latin-1.
func encodeHeaders(headers []Header) string {
	var lines strings.Builder
	for _, header := range headers {
		lines.WriteString(header.Name)
		lines.WriteByte(':')
		for _, octet := range []byte(header.Value) {
			lines.WriteRune(rune(octet))
		}
		lines.WriteByte('\n')
	}
	return lines.String()
}

func decodeHeaders(encoded []byte) (headers []Header) {
	lines := make([]byte, 0, len(encoded))
	for _, character := range string(encoded) {
		lines = append(lines, byte(character))
	}

	for line := range strings.Lines(string(lines)) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ":")
		headers = append(headers, Header{name, value})
	}
	return headers
}
