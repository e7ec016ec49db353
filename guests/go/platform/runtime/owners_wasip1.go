package runtime

import (
	"internal/abi"
	"internal/stringslite"
	_ "unsafe" // for go:linkname
)

// This file tells internal/host about goroutines and timers. The build adds the field `owner` to each goroutine and
// each timer. It is the number of the message that they work for, and they inherit it from whatever starts them.

//go:linkname getOwner internal/host.getOwner
func getOwner() uint64 { return getg().owner }

//go:linkname setOwner internal/host.setOwner
func setOwner(owner uint64) { getg().owner = owner }

//go:linkname getGoroutineID internal/host.getGoroutineID
func getGoroutineID() uint64 { return getg().goid }

//go:linkname hasRunnableGoroutines internal/host.hasRunnableGoroutines
func hasRunnableGoroutines() bool {
	return !runqempty(getg().m.p.ptr()) || !sched.runq.empty()
}

// hasDueTimers reports whether a timer is due now. It may also count a timer that was stopped.
//
//go:linkname hasDueTimers internal/host.hasDueTimers
func hasDueTimers() bool {
	when := getg().m.p.ptr().timers.wakeTime()
	return when != 0 && when <= nanotime()
}

// findNextTimer returns the nanotime at which the next timer with work is due, or 0 if there is none. It searches only
// the first maxSearched entries of the timer heap.
//
//go:linkname findNextTimer internal/host.findNextTimer
func findNextTimer(maxSearched int) (next int64) {
	heap := getg().m.p.ptr().timers.heap
	for _, entry := range heap[:min(len(heap), maxSearched)] {
		t := entry.timer
		if t.state&timerZombie == 0 && t.when > 0 && (next == 0 || t.when < next) && hasWork(t) {
			next = t.when
		}
	}
	return next
}

// hasWork reports whether a timer may start work of the program. The deadlines of connections and contexts only end
// other work, and the scavenger's timer belongs to the runtime.
func hasWork(t *timer) bool {
	function, isAfterFunc := t.arg.(func())
	if !isAfterFunc {
		return t != scavenger.timer
	}
	name := funcname(findfunc(abi.FuncPCABIInternal(function)))
	return !stringslite.HasPrefix(name, "net.") && !stringslite.HasPrefix(name, "context.")
}
