package wasi

import (
	"context"
	"errors"
	"internal/host"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
)

const maxReadBytes = 64 << 10

// bodiesPerCollection makes us collect garbage whenever the number of open bodies reaches a multiple of it. A body that
// the program forgets to close is closed only by the garbage collector. That must happen before such bodies reach the
// host's limits on open objects (handles) and connections.
const bodiesPerCollection = 12

var openBodies atomic.Int32

var errClosed = errors.New("http: read on closed response body")

// Body is the body of a response. It frees its handles when it is read to the end, fails or is closed, or when its
// context ends.
type Body struct {
	ctx    context.Context
	cancel context.CancelCauseFunc

	// mutex keeps the stream from being dropped while a read waits for it.
	mutex sync.Mutex
	// buffered has the unread bytes that came with the headers.
	buffered []byte
	// stream has the rest of the body, or is `none`. parent is the stream's incoming-body if the request went through
	// wasi:http, and otherwise `none`.
	stream, parent handle
	// err is set when the handles are dropped.
	err error
}

func (b *Body) open(stream handle) {
	b.stream = stream
	context.AfterFunc(b.ctx, func() { b.Close() })

	if openBodies.Add(1)%bodiesPerCollection == 0 {
		runtime.GC()
	}
}

// Read waits until some bytes have arrived.
func (b *Body) Read(buffer []byte) (int, error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()

	var answer result
	for b.err == nil && len(buffer) > 0 {
		host.Release()
		if b.ctx.Err() != nil {
			b.end(context.Cause(b.ctx))
			break
		}

		if len(b.buffered) > 0 {
			count := copy(buffer, b.buffered)
			b.buffered = b.buffered[count:]
			return count, nil
		}
		if b.stream == none {
			b.end(io.EOF)
			break
		}

		read(b.stream, uint64(min(len(buffer), maxReadBytes)), &answer)
		if answer.tag(0) != 0 {
			b.end(streamErrorAt(&answer, 4))
		} else if bytes := host.Items[byte](answer.list(4)); len(bytes) > 0 {
			return copy(buffer, bytes), nil
		} else if err := host.Wait(b.ctx, subscribeToInput(b.stream)); err != nil {
			b.end(err)
		}
	}
	return 0, b.err
}

// Close ends the request, and interrupts a read.
func (b *Body) Close() error {
	b.cancel(errClosed)

	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.err == nil {
		b.end(context.Cause(b.ctx))
	}
	return nil
}

func (b *Body) end(err error) {
	b.err, b.buffered = err, nil
	if b.stream != none {
		dropInput(b.stream)
		openBodies.Add(-1)
	}
	if b.parent != none {
		dropIncomingBody(b.parent)
	}
	b.cancel(errClosed)
}
