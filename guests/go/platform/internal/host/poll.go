package host

import (
	"context"
	"slices"
	"sync"
	_ "unsafe" // for go:linkname
)

// waiting has the pollables that goroutines wait for. One more goroutine polls them all.
var waiting struct {
	sync.Mutex
	pollables []Handle
	ready     map[Handle]chan struct{}
	hasPoller bool
	// idle is set during RunUntilIdle.
	idle chan struct{}
}

// Wait blocks only this goroutine, until the pollable is ready or the context ends. It drops the pollable.
func Wait(ctx context.Context, pollable Handle) error {
	defer DropPollable(pollable)
	return WaitWithoutDropping(ctx, pollable)
}

// WaitWithoutDropping is like Wait, but the caller still owns the pollable afterwards.
func WaitWithoutDropping(ctx context.Context, pollable Handle) error {
	select {
	case <-Watch(pollable):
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
		close(ready)
	}
}

// RunUntilIdle returns when all other goroutines are blocked. Only one goroutine may call it at a time.
func RunUntilIdle() {
	idle := make(chan struct{})
	waiting.Lock()
	startPoller()
	waiting.idle = idle
	waiting.Unlock()
	<-idle
}

func startPoller() {
	if !waiting.hasPoller {
		waiting.hasPoller, waiting.ready = true, map[Handle]chan struct{}{}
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
