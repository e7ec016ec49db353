package host

import (
	"errors"
	"math"
	"time"
	"unsafe"
)

// This file decides how long goroutines run in each call. The rules are the same for all kinds of functions, and for
// JavaScript and Python. ADR 118 has the reasons.
//
//  1. A call starts with the background work that has become due.
//  2. After the handler's answer, it finishes the work that is under way. It doesn't wait for timers.
//  3. The last call waits for the timers that are due soon, and sends SIGTERM.

const (
	// maxBackgroundWait limits the wait for requests that don't decide about the ack.
	maxBackgroundWait = 5 * time.Second
	// maxSilence limits the wait for a server that hasn't answered a command. Some protocols have no replies.
	maxSilence = time.Second
	// We stop waiting this long before the deadline, because the host's error would have no advice.
	deadlineMargin = 250 * time.Millisecond
	// maxSearchedTimers limits reportNextDue. That runs for each message, and a cache may have thousands of timers.
	maxSearchedTimers = 64
)

var errOpenRequest = errors.New("the handler returned, but a request of one of its goroutines didn't finish " +
	"before the deadline; wait for that goroutine, or give the request a timeout")

var (
	lastOwner uint64
	// currentOwner is the number of the message that is being handled, from 1 on, or 0. Its goroutines have it too.
	currentOwner uint64
	// reportedDue is what we last told the host.
	reportedDue int64
)

// The package pumphouse calls these three. Projects have their own copies of it, so the names must never change.

//go:linkname OnCallStart
var OnCallStart func()

//go:linkname OnCallEnd
var OnCallEnd func(isAck bool) error

//go:linkname IsOwnWork
var IsOwnWork func() bool

// ReadInput is set by the package net. It lets clients notice the connections that have closed.
var ReadInput func()

// SendSIGTERM is set by the package os/signal. It returns whether anything listens.
var SendSIGTERM func() bool

func init() {
	OnCallStart, OnCallEnd = startCall, endCall
	IsOwnWork = func() bool { return currentOwner != 0 && getOwner() == currentOwner }
}

// JoinMessage makes a goroutine that outlives messages work for the current one.
func JoinMessage() { setOwner(currentOwner) }

func startCall() {
	runDueWork()
	lastOwner++
	currentOwner = lastOwner
	JoinMessage()
}

// runDueWork catches up with what has happened since the last call. Otherwise the handler could see an expired cache
// entry.
func runDueWork() {
	// Input comes first. Otherwise a timeout would fire although its reply has long arrived.
	if ReadInput != nil {
		ReadInput()
	}
	if hasRequests() {
		// The host has ended them with their call, so one poll without a real wait finds them.
		runUntilIdle(time.Nanosecond, hasRequests)
	} else if hasRunnableGoroutines() || hasDueTimers() {
		runReadyGoroutines()
	}
}

func runReadyGoroutines() { runUntilIdle(0, nil) }

func endCall(isAck bool) error {
	err := finishWork(isAck)
	reportCutOffRequests()
	reportNextDue()
	currentOwner = 0
	return err
}

// finishWork runs the goroutines until they are blocked, and waits for their requests and commands. Before an ack, the
// message's own requests must finish. Others get a limited time.
func finishWork(isAck bool) error {
	if hasRunnableGoroutines() {
		runReadyGoroutines()
	}

	var end time.Time
	for hasRequests() || isReplyOwed() {
		if isAck && hasOwnRequests() {
			if !runWhile(hasOwnRequests, time.Now().Add(timeLeft())) {
				return errOpenRequest
			}
			continue
		}

		if end.IsZero() {
			end = time.Now().Add(min(maxBackgroundWait, timeLeft()/2))
		}
		if !time.Now().Before(end) {
			break
		}
		if hasRequests() {
			runWhile(hasRequests, end)
		} else {
			runWhile(isReplyOwed, time.Now().Add(min(maxSilence, time.Until(end))))
		}
	}
	return nil
}

func hasRequests() bool { return len(waiting.requests) > 0 }

func hasOwnRequests() bool {
	for _, owner := range waiting.requests {
		if owner == currentOwner {
			return true
		}
	}
	return false
}

// isReplyOwed says whether a connection waits for its server, and hasn't been silent for too long.
func isReplyOwed() bool {
	for _, silenceEnd := range waiting.commands {
		if silenceEnd.IsZero() {
			*silenceEnd = time.Now().Add(maxSilence)
		}
		if time.Now().Before(*silenceEnd) {
			return true
		}
	}
	return false
}

// runWhile returns false if the condition is still true at the end. It checks only while all goroutines are blocked.
func runWhile(condition func() bool, end time.Time) bool {
	for condition() {
		left := time.Until(end)
		if left <= 0 {
			return false
		}
		runUntilIdle(left, condition)
	}
	return true
}

// timeLeft is how long the call may still wait.
func timeLeft() time.Duration {
	var context lambdaContext
	getLambdaContext(&context)
	untilDeadline := time.Duration(context.remainingMilliseconds) * time.Millisecond
	return max(untilDeadline-deadlineMargin, untilDeadline/2)
}

func reportCutOffRequests() {
	for _, owner := range waiting.requests {
		// The message's own requests are only left if it has no ack.
		if owner != currentOwner || owner == 0 {
			reportFailure("a request was cut off, because no call could wait that long for it")
			return
		}
	}
}

// reportNextDue lets the host report a loss if the instance gets no last call.
func reportNextDue() {
	if due := findNextTimer(maxSearchedTimers); due != reportedDue {
		reportedDue = due
		setNextDue(due != 0, uint64(max(time.Duration(due-nanotime()), 0).Milliseconds()))
	}
}

// success is a `result<_, string>` without an error.
var success [3]uint32

//go:wasmexport pumphouse:background/last-call@1.0.0#run
func runLastCall(limitMilliseconds uint32) unsafe.Pointer {
	runDueWork()
	// Timers come first, because a hook may close the client that they need.
	finishTimers(time.Duration(limitMilliseconds) * time.Millisecond / 2)
	if SendSIGTERM != nil && SendSIGTERM() {
		finishTimers(timeLeft() / 2)
	}
	reportCutOffRequests()
	return unsafe.Pointer(&success)
}

// finishTimers waits for the timers that are due within the limit, and for the work that they start.
func finishTimers(limit time.Duration) {
	end := nanotime() + int64(limit)
	hasTimers := func() bool {
		due := findNextTimer(math.MaxInt)
		return due != 0 && due <= end
	}
	for finishWork(false); hasTimers(); finishWork(false) {
		runUntilIdle(limit, hasTimers)
	}
}

// These are defined in runtime/owners_wasip1.go.

//go:linkname getOwner
func getOwner() uint64

//go:linkname setOwner
func setOwner(owner uint64)

//go:linkname hasRunnableGoroutines
func hasRunnableGoroutines() bool

//go:linkname hasDueTimers
func hasDueTimers() bool

//go:linkname findNextTimer
func findNextTimer(maxSearched int) int64

//go:linkname nanotime runtime.nanotime
func nanotime() int64
