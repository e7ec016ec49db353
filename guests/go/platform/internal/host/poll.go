package host

import (
	"context"
	"slices"
	"sync"
	"time"
	_ "unsafe" // for go:linkname
)

// waiting has the pollables that goroutines wait for. One more goroutine polls them all.
var waiting struct {
	sync.Mutex
	pollables []Handle
	ready     map[Handle]chan struct{}
	// requests has those of them that belong to HTTP requests, and replies those of connections that may be owed one.
	requests  map[Handle]request
	replies   map[Handle]reply
	hasPoller bool
	// These are set during runUntilIdle.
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
	// With room for the clock.
	waiting.pollables = slices.Grow(waiting.pollables[:0], len(waiting.ready)+1)
	return ready
}

// Wake closes the channel from Watch, if there is one.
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

// runUntilIdle returns when all other goroutines are blocked. Before that, it waits up to maxWait for a pollable or a
// timer, if shouldWait is true when they are first blocked. That function must not allocate. Only one goroutine may call
// this at a time.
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

// runPoller neither allocates nor blocks between the scheduler's signal and the poll. Either could let other
// goroutines become runnable, which the poll would then stall.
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
