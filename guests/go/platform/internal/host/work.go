package host

import (
	"context"
	"time"
)

// This file describes the HTTP requests and TCP replies that goroutines wait for. life_cycle.go uses these records to
// decide whether a call may end. Their field `owner` is the number of the message that the goroutine works for.

// Target says where an HTTP request goes.
type Target struct{ Method, Server string }

type targetKey struct{}

// WithTarget adds a request's target to a context. Wait needs such a context.
func WithTarget(ctx context.Context, target *Target) context.Context {
	return context.WithValue(ctx, targetKey{}, target)
}

// request is an HTTP request that a goroutine waits for.
type request struct {
	*Target
	owner uint64
}

func newRequest(ctx context.Context) request {
	return request{Target: ctx.Value(targetKey{}).(*Target), owner: getOwner()}
}

// Dialogue tracks whether it is the server's turn to send on a TCP connection.
type Dialogue struct {
	// writer is the ID of the goroutine that has connected or written last.
	writer uint64
	// expectsInput says that the server has sent nothing since that connect or write.
	expectsInput bool
	// silenceEnd is when calls stop waiting for input that may never come. The first call that waits sets it.
	silenceEnd time.Time
}

// reply is input that a goroutine waits for, and that the server may owe.
type reply struct {
	*Dialogue
	// isCertain says that the waiting goroutine has itself sent the unanswered command. Any other goroutine might be a
	// client's read loop, which waits whether or not a reply is due.
	isCertain bool
	owner     uint64
}

// NoteOutput records that this goroutine connects or writes. It returns true if the connection expected no input until
// now.
func (d *Dialogue) NoteOutput() (isNewTurn bool) {
	isNewTurn = !d.expectsInput
	d.writer, d.expectsInput = getGoroutineID(), true
	return isNewTurn
}

func (d *Dialogue) NoteInput() { d.expectsInput, d.silenceEnd = false, time.Time{} }

// Watch is like the package's function Watch. If the server may owe a reply, it also makes the call wait for that reply
// before it ends.
func (d *Dialogue) Watch(pollable Handle) <-chan struct{} {
	ready := Watch(pollable)
	isWriter := d.writer == getGoroutineID()
	// A reply may arrive in parts. So if the goroutine that sent the command reads again after some input, the server
	// may still owe the rest.
	if d.expectsInput || (isWriter && (IsOwnWork() || isLastCall)) {
		waiting.replies[pollable] = reply{Dialogue: d, isCertain: isWriter && d.expectsInput, owner: getOwner()}
	}
	return ready
}
