package wasi

import (
	"context"
	"errors"
	"fmt"
	"internal/host"
	"io"
)

// errNotWanted means that the host has stopped reading the request's body. The response, or the request's error, says
// why.
var errNotWanted = errors.New("the request has ended")

// upload copies the request's body to the host. If copying fails, it drops the body without finishing it, so that the
// server can't mistake a part for the whole.
func upload(ctx context.Context, cancel context.CancelCauseFunc, request *Request, body handle) {
	defer request.OnSent()

	stream := child(outgoingBodyStream, body)
	err := copyBody(&writer{ctx, stream}, request)
	dropOutput(stream)

	if err == nil {
		// We ignore the result. This fails only if the length is wrong, and copyBody has checked that.
		finishOutgoingBody(body, false, 0, new(result))
	} else {
		dropOutgoingBody(body)
		if !errors.Is(err, errNotWanted) {
			cancel(err)
		}
	}
	request.Body.Close()
}

func copyBody(to io.Writer, request *Request) error {
	if request.Length < 0 {
		_, err := io.Copy(to, request.Body)
		return err
	}

	copied, err := io.Copy(to, io.LimitReader(request.Body, request.Length))
	if err != nil {
		return err
	}
	extra, _ := io.Copy(io.Discard, request.Body)
	if copied+extra != request.Length {
		return fmt.Errorf("http: ContentLength=%d with Body length %d", request.Length, copied+extra)
	}
	return nil
}

type writer struct {
	ctx    context.Context
	stream handle
}

func (w *writer) Write(bytes []byte) (written int, err error) {
	var answer result
	for written < len(bytes) {
		host.Release()
		if w.ctx.Err() != nil {
			return written, context.Cause(w.ctx)
		}

		checkWrite(w.stream, &answer)
		if answer.tag(0) != 0 {
			dropStreamErrorAt(&answer, 8)
			return written, errNotWanted
		}
		// words[1] is the number of bytes that the stream accepts now.
		count := min(answer.words[1], uint64(len(bytes)-written))
		if count == 0 {
			if err := host.Wait(w.ctx, subscribeToOutput(w.stream)); err != nil {
				return written, err
			}
			continue
		}

		write(w.stream, &bytes[written], uint32(count), &answer)
		if answer.tag(0) != 0 {
			dropStreamErrorAt(&answer, 4)
			return written, errNotWanted
		}
		written += int(count)
	}
	return written, nil
}

func dropStreamErrorAt(from *result, at int) {
	if isClosed := from.tag(at) != 0; !isClosed {
		dropError(from.handle(at + 4))
	}
}
