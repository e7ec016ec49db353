package runtime

import _ "unsafe" // for go:linkname

// Go's scheduler can't wait for the events of WASI 0.2, so a goroutine of internal/host polls for them. Polling blocks
// the only thread, so it must happen only when the scheduler would sleep anyway. This file tells that goroutine when.

var idle struct {
	waiter    *g
	nextTimer int64
}

// waitUntilIdle blocks until no other goroutine can run. It returns the nanoseconds until the next timer, or -1 if
// there is no timer.
//
//go:linkname waitUntilIdle internal/host.waitUntilIdle
func waitUntilIdle() int64 {
	idle.waiter = getg()
	gopark(nil, nil, waitReasonIOWait, traceBlockNet, 1)

	if idle.nextTimer == 0 {
		return -1
	}
	return max(idle.nextTimer-nanotime(), 0)
}

// beforeIdle replaces the empty function in lock_wasip1.go. The scheduler runs the goroutine that it returns.
//
//go:yeswritebarrierrec
func beforeIdle(_, nextTimer int64) (*g, bool) {
	waiter := idle.waiter
	idle.waiter, idle.nextTimer = nil, nextTimer
	return waiter, false
}
