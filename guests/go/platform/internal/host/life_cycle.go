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
	// After a background GET was cut off, calls don't wait for the next ones to that server for this long.
	longPollTime = time.Minute
	// maxSilence limits the wait for a server if we can't tell whether a reply will come. Some protocols have none.
	maxSilence = time.Second
	// We stop waiting this long before the deadline, because the host's error would have no advice.
	deadlineMargin = 250 * time.Millisecond
	// maxSearchedTimers limits reportNextDue. That runs for each message, and a cache may have thousands of timers.
	maxSearchedTimers = 64
)

var errOpenWork = errors.New("the handler returned, but a request or command of one of its goroutines didn't finish " +
	"before the deadline; wait for that goroutine, or give it a timeout")

var (
	lastOwner uint64
	// currentOwner is the number of the message that is being handled, from 1 on, or 0. Its goroutines have it too.
	currentOwner uint64
	// reportedDue is what we last told the host.
	reportedDue int64
	// longPollEnds says for each server whose background GET was cut off when calls wait for such requests again.
	longPollEnds = map[string]int64{}
	isLastCall   bool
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
	IsOwnWork = func() bool { return isOwn(getOwner()) }
}

func isOwn(owner uint64) bool { return currentOwner != 0 && owner == currentOwner }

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
// message's own must finish. Others get a limited time.
func finishWork(isAck bool) error {
	if hasRunnableGoroutines() {
		runReadyGoroutines()
	}

	var end time.Time
	for {
		if isAck && hasOwnWork() {
			if !runWhile(hasOwnWork, time.Now().Add(timeLeft())) {
				return errOpenWork
			}
			continue
		}
		if !hasAwaitedRequests() && !isReplyOwed() {
			return nil
		}

		if end.IsZero() {
			end = time.Now().Add(min(maxBackgroundWait, timeLeft()/2))
		}
		if !time.Now().Before(end) {
			return nil
		}
		if hasAwaitedRequests() {
			runWhile(hasAwaitedRequests, end)
		} else {
			runWhile(isReplyOwed, time.Now().Add(min(maxSilence, time.Until(end))))
		}
	}
}

// hasOwnWork says whether one of the message's goroutines waits for a request or a command.
func hasOwnWork() bool {
	for _, request := range waiting.requests {
		if isOwn(request.owner) {
			return true
		}
	}
	for _, reply := range waiting.replies {
		if reply.isCertain && isOwn(reply.owner) {
			return true
		}
	}
	return false
}

func hasRequests() bool { return len(waiting.requests) > 0 }

func hasAwaitedRequests() bool {
	for _, request := range waiting.requests {
		if isOwn(request.owner) || !isLongPoll(request) {
			return true
		}
	}
	return false
}

// isLongPoll finds a client that polls. It starts its next request immediately, so waiting for that would delay every
// answer.
func isLongPoll(request request) bool {
	return request.Method == "GET" && longPollEnds[request.Server] > nanotime()
}

// isReplyOwed says whether a connection may be waiting for its server, and hasn't been silent for too long.
func isReplyOwed() bool {
	for _, reply := range waiting.replies {
		// No later call could read the reply.
		if isLastCall && reply.isCertain {
			return true
		}
		if reply.silenceEnd.IsZero() {
			reply.silenceEnd = time.Now().Add(maxSilence)
		}
		if time.Now().Before(reply.silenceEnd) {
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
	for _, request := range waiting.requests {
		// The message's own requests are only left if it has no ack.
		if isOwn(request.owner) {
			continue
		}
		reportFailure("a request to " + request.Server + " was cut off, because no call could wait that long for it")
		if request.Method == "GET" && !isLongPoll(request) {
			longPollEnds[request.Server] = nanotime() + int64(longPollTime)
		}
	}
}

func reportCutOffCommands() {
	for _, reply := range waiting.replies {
		if reply.isCertain {
			reportFailure("a command was cut off, because its server hadn't answered when the instance ended")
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
	isLastCall = true
	runDueWork()
	// Timers come first, because a hook may close the client that they need.
	finishTimers(time.Duration(limitMilliseconds) * time.Millisecond / 2)
	if SendSIGTERM != nil && SendSIGTERM() {
		finishTimers(timeLeft() / 2)
	}
	reportCutOffRequests()
	reportCutOffCommands()
	reportNextDue()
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

//go:linkname getGoroutineID
func getGoroutineID() uint64

//go:linkname hasRunnableGoroutines
func hasRunnableGoroutines() bool

//go:linkname hasDueTimers
func hasDueTimers() bool

//go:linkname findNextTimer
func findNextTimer(maxSearched int) int64

//go:linkname nanotime runtime.nanotime
func nanotime() int64
