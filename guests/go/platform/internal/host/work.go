package host

import (
	"context"
	"time"
)

// This file describes the requests and commands that goroutines wait for. life_cycle.go decides about waiting for them.

// Target says where an HTTP request goes.
type Target struct{ Method, Server string }

type targetKey struct{}

// WithTarget returns the context that Wait needs.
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

// Dialogue follows whose turn it is on a TCP connection.
type Dialogue struct {
	// writer is the ID of the goroutine that has connected or written last.
	writer uint64
	// expectsInput says that the server has sent nothing since.
	expectsInput bool
	// silenceEnd is when calls stop waiting for input that may never come. The first call that waits sets it.
	silenceEnd time.Time
}

// reply is input that a goroutine waits for, and that the server may owe.
type reply struct {
	*Dialogue
	// isCertain says that this goroutine has sent a command itself. Another one might only be a client's reading loop.
	isCertain bool
	owner     uint64
}

// NoteOutput returns whether the connection didn't expect input before.
func (d *Dialogue) NoteOutput() (isNewTurn bool) {
	isNewTurn = !d.expectsInput
	d.writer, d.expectsInput = getGoroutineID(), true
	return isNewTurn
}

func (d *Dialogue) NoteInput() { d.expectsInput, d.silenceEnd = false, time.Time{} }

// Watch is like the function of that name. If the server may owe a reply, the call waits for that before it ends.
func (d *Dialogue) Watch(pollable Handle) <-chan struct{} {
	ready := Watch(pollable)
	isWriter := d.writer == getGoroutineID()
	// A reply may arrive in parts.
	if d.expectsInput || (isWriter && (IsOwnWork() || isLastCall)) {
		waiting.replies[pollable] = reply{Dialogue: d, isCertain: isWriter && d.expectsInput, owner: getOwner()}
	}
	return ready
}
