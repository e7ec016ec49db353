package wasi

import (
	"context"
	"slices"
	"sync"
	_ "unsafe" // for go:linkname
)

// waiting has the pollables that goroutines wait for. One more goroutine polls them all.
var waiting struct {
	sync.Mutex
	pollables []handle
	ready     map[handle]chan struct{}
	hasPoller bool
}

// wait blocks only this goroutine, until the pollable is ready or the context ends. It drops the pollable.
func wait(ctx context.Context, pollable handle) error {
	defer dropPollable(pollable)
	return waitWithoutDropping(ctx, pollable)
}

// waitWithoutDropping is like wait, but the caller still owns the pollable afterwards.
func waitWithoutDropping(ctx context.Context, pollable handle) error {
	select {
	case <-add(pollable):
		return nil
	case <-ctx.Done():
		waiting.Lock()
		defer waiting.Unlock()
		delete(waiting.ready, pollable)
		return context.Cause(ctx)
	}
}

func add(pollable handle) <-chan struct{} {
	waiting.Lock()
	defer waiting.Unlock()

	if !waiting.hasPoller {
		waiting.hasPoller, waiting.ready = true, map[handle]chan struct{}{}
		go runPoller()
	}

	ready := make(chan struct{})
	waiting.ready[pollable] = ready
	// With room for the clock.
	waiting.pollables = slices.Grow(waiting.pollables[:0], len(waiting.ready)+1)
	return ready
}

// runPoller neither allocates nor blocks between the scheduler's signal and the poll. Either could let other
// goroutines become runnable, which the poll would then stall.
func runPoller() {
	polled := new(result)
	for {
		timeout := waitUntilIdle()
		if !waiting.TryLock() {
			continue
		}

		if len(waiting.ready) == 0 {
			waiting.hasPoller = false
			waiting.Unlock()
			return
		}
		pollOnce(timeout, polled)
		waiting.Unlock()
	}
}

func pollOnce(timeout int64, polled *result) {
	pollables := waiting.pollables[:0]
	for pollable := range waiting.ready {
		pollables = append(pollables, pollable)
	}
	if timeout >= 0 {
		clock := subscribeToClock(uint64(timeout))
		defer dropPollable(clock)
		pollables = append(pollables, clock)
	}

	poll(&pollables[0], uint32(len(pollables)), polled)
	for _, index := range items[uint32](polled.list(0)) {
		if ready, found := waiting.ready[pollables[index]]; found {
			delete(waiting.ready, pollables[index])
			close(ready)
		}
	}
}

// waitUntilIdle is defined in runtime/idle_wasip1.go.
//
//go:linkname waitUntilIdle
func waitUntilIdle() (nanosecondsToNextTimer int64)
