package http

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/internal/wasi"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// WASILocalServers maps host names to servers inside the component, such as our imitation of Lambda's runtime API. They
// answer all requests for those names, whichever Transport sends them.
var WASILocalServers = map[string]RoundTripper{}

// RoundTrip passes the request to the Pumphouse host, which makes the connection.
func (t *Transport) RoundTrip(req *Request) (*Response, error) {
	if req.URL != nil && WASILocalServers[req.URL.Host] != nil {
		return WASILocalServers[req.URL.Host].RoundTrip(req)
	}

	outgoing, err := t.wasiRequest(req)
	if err != nil {
		req.closeBody()
		return nil, err
	}

	acceptsGzip := !t.DisableCompression && req.Method != "HEAD" &&
		req.Header.Get("Accept-Encoding") == "" && req.Header.Get("Range") == ""
	if acceptsGzip {
		outgoing.Headers = append(outgoing.Headers, wasi.Header{Name: "Accept-Encoding", Value: "gzip"})
	}

	// No `defer cancel()` here: the context must last until the response's body ends, and the body cancels it then.
	ctx, cancel := context.WithCancelCause(req.Context())
	sent, answered := make(chan struct{}), make(chan struct{})
	outgoing.OnSent = func() { close(sent) }
	if t.ResponseHeaderTimeout > 0 {
		go wasiLimitWait(t.ResponseHeaderTimeout, sent, answered, cancel)
	}
	if req.Cancel != nil {
		go wasiForwardCancel(ctx, req.Cancel, cancel)
	}

	incoming, err := wasi.Send(ctx, cancel, outgoing)
	close(answered)
	if err != nil {
		cancel(err)
		return nil, err
	}

	resp := wasiResponse(req, incoming)
	if acceptsGzip && resp.Body != NoBody && strings.EqualFold(resp.Header.Get("Content-Encoding"), "gzip") {
		resp.Header.Del("Content-Encoding")
		resp.Header.Del("Content-Length")
		resp.Body, resp.ContentLength, resp.Uncompressed = &wasiGzipBody{ReadCloser: resp.Body}, -1, true
	}
	return resp, nil
}

func wasiLimitWait(timeout time.Duration, sent, answered <-chan struct{}, cancel context.CancelCauseFunc) {
	select {
	case <-sent:
	case <-answered:
		return
	}

	select {
	case <-time.After(timeout):
		cancel(os.NewSyscallError("net/http: timeout awaiting response headers", context.DeadlineExceeded))
	case <-answered:
	}
}

func wasiForwardCancel(ctx context.Context, canceled <-chan struct{}, cancel context.CancelCauseFunc) {
	select {
	case <-canceled:
		cancel(errors.New("net/http: request canceled"))
	case <-ctx.Done():
	}
}

func wasiResponse(req *Request, incoming *wasi.Response) *Response {
	resp := &Response{
		Status:        strings.TrimSpace(fmt.Sprintf("%d %s", incoming.Status, StatusText(incoming.Status))),
		StatusCode:    incoming.Status,
		Proto:         "HTTP/1.1",
		ProtoMajor:    1,
		ProtoMinor:    1,
		Header:        Header{},
		ContentLength: -1,
		Request:       req,
	}
	for _, header := range incoming.Headers {
		resp.Header.Add(header.Name, header.Value)
	}

	if length, err := strconv.ParseInt(resp.Header.Get("Content-Length"), 10, 64); err == nil {
		resp.ContentLength = length
	}
	if req.Method != "HEAD" && (resp.StatusCode == StatusNoContent || resp.StatusCode == StatusNotModified) {
		resp.ContentLength = 0
	}

	if req.Method == "HEAD" || resp.ContentLength == 0 {
		incoming.Body.Close()
		resp.Body = NoBody
		return resp
	}

	// Close the body when it becomes garbage. If the caller forgets to close it, it would otherwise keep its connection
	// and its handles.
	body := &wasiBody{incoming.Body}
	runtime.AddCleanup(body, func(forgotten *wasi.Body) { forgotten.Close() }, incoming.Body)
	resp.Body = body
	return resp
}

// wasiBody is a wrapper that only the caller refers to, so it becomes garbage when the caller drops it. The inner body
// wouldn't, because the request's context still refers to it.
type wasiBody struct{ *wasi.Body }

func (b *wasiBody) Read(buffer []byte) (int, error) {
	defer runtime.KeepAlive(b)
	return b.Body.Read(buffer)
}

// wasiGzipBody starts to unpack at the first read, so that RoundTrip doesn't wait for the body.
type wasiGzipBody struct {
	io.ReadCloser
	unpacked *gzip.Reader
	err      error
}

func (b *wasiGzipBody) Read(buffer []byte) (int, error) {
	if b.unpacked == nil && b.err == nil {
		b.unpacked, b.err = gzip.NewReader(b.ReadCloser)
	}
	if b.err != nil {
		return 0, b.err
	}
	return b.unpacked.Read(buffer)
}
