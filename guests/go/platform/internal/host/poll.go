package host

import (
	"context"
	"slices"
	"sync"
	"time"
	_ "unsafe" // for go:linkname
)

// waiting has the pollables that goroutines wait for. A pollable is a handle that becomes ready when an event happens
// in the host. Polling blocks the only thread, so a single goroutine (runPoller) does it for all others.
var waiting struct {
	sync.Mutex
	pollables []Handle
	ready     map[Handle]chan struct{}
	// requests has the pollables of HTTP requests. replies has those of TCP connections whose server may owe a reply.
	requests  map[Handle]request
	replies   map[Handle]reply
	hasPoller bool
	// runUntilIdle passes its arguments to the poller in these fields, and waits until the poller closes idle.
	idle       chan struct{}
	maxWait    time.Duration
	shouldWait func() bool
}

// Wait blocks only this goroutine, until the pollable of an HTTP request is ready or the context ends. It drops the
// pollable.
func Wait(ctx context.Context, pollable Handle) error {
	defer DropPollable(pollable)
	return WaitWithoutDropping(ctx, pollable)
}

// WaitWithoutDropping is like Wait, but the caller still owns the pollable afterwards.
func WaitWithoutDropping(ctx context.Context, pollable Handle) error {
	ready := Watch(pollable)
	waiting.requests[pollable] = newRequest(ctx)
	select {
	case <-ready:
		return nil
	case <-ctx.Done():
		Wake(pollable)
		return context.Cause(ctx)
	}
}

// Watch returns a channel that is closed when the pollable is ready. Until then, or until Wake, the pollable must be
// neither dropped nor watched again.
func Watch(pollable Handle) <-chan struct{} {
	waiting.Lock()
	defer waiting.Unlock()
	startPoller()

	ready := make(chan struct{})
	waiting.ready[pollable] = ready
	// Reserve room for all pollables and one for the timeout now, because the poller must not allocate (see runPoller).
	waiting.pollables = slices.Grow(waiting.pollables[:0], len(waiting.ready)+1)
	return ready
}

// Wake ends the Watch of a pollable, if there is one, by closing its channel.
func Wake(pollable Handle) {
	waiting.Lock()
	defer waiting.Unlock()
	wakeLocked(pollable)
}

func wakeLocked(pollable Handle) {
	if ready, found := waiting.ready[pollable]; found {
		delete(waiting.ready, pollable)
		delete(waiting.requests, pollable)
		delete(waiting.replies, pollable)
		close(ready)
	}
}

// runUntilIdle lets all other goroutines run, and returns when they are blocked.
//
// If maxWait is positive, it may also wait once. When all goroutines are blocked, it calls shouldWait. If that returns
// true, it waits up to maxWait for a pollable or a timer, and then lets the goroutines run until they are blocked
// again.
//
// shouldWait must not allocate. Only one goroutine may call runUntilIdle at a time.
func runUntilIdle(maxWait time.Duration, shouldWait func() bool) {
	idle := make(chan struct{})
	waiting.Lock()
	startPoller()
	waiting.idle, waiting.maxWait, waiting.shouldWait = idle, maxWait, shouldWait
	waiting.Unlock()
	<-idle
}

func startPoller() {
	if waiting.ready == nil {
		waiting.ready = map[Handle]chan struct{}{}
		waiting.requests, waiting.replies = map[Handle]request{}, map[Handle]reply{}
		waiting.pollables = make([]Handle, 0, 1)
	}
	if !waiting.hasPoller {
		waiting.hasPoller = true
		go runPoller()
	}
}

// runPoller polls the host whenever no other goroutine can run. Between waitUntilIdle and the poll, it must neither
// allocate nor block. Blocking lets other goroutines run, and an allocation can start the garbage collector. Either
// could leave a goroutine runnable, and the poll would then stall it.
func runPoller() {
	polled := new(List)
	for {
		timeout := waitUntilIdle()
		if !waiting.TryLock() {
			continue
		}

		switch {
		case waiting.maxWait > 0:
			if timeout < 0 || timeout > int64(waiting.maxWait) {
				timeout = int64(waiting.maxWait)
			}
			waiting.maxWait = 0
			if waiting.shouldWait() {
				pollOnce(timeout, polled)
			}
		case waiting.idle != nil:
			close(waiting.idle)
			waiting.idle = nil
		case len(waiting.ready) > 0:
			pollOnce(timeout, polled)
		default:
			waiting.hasPoller = false
			waiting.Unlock()
			return
		}
		waiting.Unlock()
	}
}

// pollOnce blocks until a watched pollable is ready, and wakes its goroutine. The timeout is in nanoseconds, or
// negative for none.
func pollOnce(timeout int64, polled *List) {
	pollables := waiting.pollables[:0]
	for pollable := range waiting.ready {
		pollables = append(pollables, pollable)
	}
	if timeout >= 0 {
		clock := subscribeToClock(uint64(timeout))
		defer DropPollable(clock)
		pollables = append(pollables, clock)
	}

	poll(&pollables[0], uint32(len(pollables)), polled)
	for _, index := range Items[uint32](*polled) {
		wakeLocked(pollables[index])
	}
}

// waitUntilIdle is defined in runtime/idle_wasip1.go.
//
//go:linkname waitUntilIdle
func waitUntilIdle() (nanosecondsToNextTimer int64)
