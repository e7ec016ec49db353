package host

import (
	"errors"
	"math"
	"time"
	"unsafe"
)

// This file decides how long goroutines run in each call. They are frozen between calls. A goroutine that the current
// message has started is that message's own work, and all others are background work. An ack waits for the message's
// own work. The "last call" is one without a message, which the host makes before it ends the instance.
//
// The rules are the same for all kinds of functions, and for JavaScript and Python. ADR 118 has the reasons.
//
//  1. A call starts with the background work that has become due.
//  2. After the handler's answer, the call finishes the work that is under way. It doesn't wait for timers.
//  3. The last call waits for the timers that are due soon, and sends SIGTERM.

const (
	// maxBackgroundWait limits how long a call waits for requests that an ack doesn't depend on.
	maxBackgroundWait = 5 * time.Second
	// If a background GET is still open when a call ends, it is probably a long poll. For longPollTime afterwards,
	// calls don't wait for background GETs to that server.
	longPollTime = time.Minute
	// maxSilence limits the wait for a server if we can't tell whether a reply will come. Some protocols have none.
	maxSilence = time.Second
	// We stop waiting this long before the deadline. Then the call fails with errOpenWork, which has advice, and not
	// with the host's plain timeout.
	deadlineMargin = 250 * time.Millisecond
	// maxSearchedTimers limits how many timers reportNextDue looks at. It runs for each message, and a cache may have
	// thousands of timers.
	maxSearchedTimers = 64
	// longAgo is a nanotime that has always passed. It isn't 0, which stands for no time.
	longAgo int64 = 1
)

var errOpenWork = errors.New("the handler returned, but a request or command of one of its goroutines didn't finish " +
	"before the deadline; wait for that goroutine, or give it a timeout")

var (
	lastOwner uint64
	// currentOwner numbers the message that is being handled, starting at 1. It is 0 between messages. Each goroutine
	// has an owner too, which it inherits from the goroutine that starts it.
	currentOwner uint64
	// reportedDue is the due time of the next timer that reportNextDue last sent to the host, or 0 for none.
	reportedDue int64
	// longPollEnds maps each server with a suspected long poll to the nanotime at which calls start to wait for its
	// GETs again.
	longPollEnds = map[string]int64{}
	isLastCall   bool
)

// The SDK (the package pumphouse) calls these three functions. Projects keep their own copies of the SDK, which may be
// old, so the names must never change.

//go:linkname OnCallStart
var OnCallStart func()

//go:linkname OnCallEnd
var OnCallEnd func(isAck bool) error

//go:linkname IsOwnWork
var IsOwnWork func() bool

// ReadInput reads what has arrived on open connections, so that clients notice those that have closed. The package net
// sets it.
var ReadInput func()

// SendSIGTERM delivers that signal, and ListensForSIGTERM says whether that would reach anything. The package os/signal
// sets both.
var (
	SendSIGTERM       func()
	ListensForSIGTERM = func() bool { return false }
)

func init() {
	OnCallStart, OnCallEnd = startCall, endCall
	IsOwnWork = func() bool { return isOwn(getOwner()) }
}

func isOwn(owner uint64) bool { return currentOwner != 0 && owner == currentOwner }

// JoinMessage makes the calling goroutine part of the current message's own work. It is for a goroutine that outlives
// messages, such as the loop of aws-lambda-go.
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
	// Read input before timers fire. Otherwise a timeout would fire although its reply has long arrived.
	if ReadInput != nil {
		ReadInput()
	}
	if hasRequests() {
		// These requests are left from an earlier call, and the host aborted them when that call ended. Their pollables
		// are already ready, so the shortest possible wait lets their goroutines see the error.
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

// finishWork runs the goroutines until they are blocked, and waits for their HTTP requests and TCP commands. A command
// is a write that the server hasn't answered yet. Before an ack, the message's own requests and commands must finish,
// or the result is an error. The rest get a limited time.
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

// isLongPoll reports whether a request probably comes from a client that polls. Such a client starts its next request
// immediately, so waiting for its requests would delay every answer.
func isLongPoll(request request) bool {
	return request.Method == "GET" && longPollEnds[request.Server] > nanotime()
}

// isReplyOwed says whether some connection may be waiting for a reply. It ignores a server that has been silent for
// maxSilence.
func isReplyOwed() bool {
	for _, reply := range waiting.replies {
		// In the last call, keep waiting through any silence, because no later call could read the reply.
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

// runWhile lets the other goroutines run while the condition is true. It returns false if the time `end` comes first.
// It checks the condition only while all goroutines are blocked.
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

// reportCutOffRequests tells the host about the background requests that are still open. The end of the call aborts
// them.
func reportCutOffRequests() {
	for _, request := range waiting.requests {
		// The message's own requests can only be open if it wasn't acknowledged, so their loss needs no report.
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

// reportNextDue tells the host when the next timer is due. A listener for SIGTERM counts as due now. If the instance
// ends without a last call, the host can then report that this work was lost.
func reportNextDue() {
	due := longAgo
	if !ListensForSIGTERM() {
		due = findNextTimer(maxSearchedTimers)
	}
	if due != reportedDue {
		reportedDue = due
		setNextDue(due != 0, uint64(max(time.Duration(due-nanotime()), 0).Milliseconds()))
	}
}

// success is the return value of runLastCall: the memory of a WIT `result<_, string>` without an error.
var success [3]uint32

//go:wasmexport pumphouse:background/last-call@1.0.0#run
func runLastCall(limitMilliseconds uint32) unsafe.Pointer {
	isLastCall = true
	runDueWork()
	// Finish the timers before SIGTERM, because a shutdown hook may close a client that they need.
	finishTimers(time.Duration(limitMilliseconds) * time.Millisecond / 2)
	if ListensForSIGTERM() {
		SendSIGTERM()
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
