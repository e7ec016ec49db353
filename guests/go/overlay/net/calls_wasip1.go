package net

import (
	"internal/host"
	"internal/stringslite"
	"os"
	"slices"
	"sync"
	"time"
)

// No goroutine runs between two calls, while servers and the host close connections. This file lets clients catch up.

const closedBetweenCalls = "the connection was closed between two messages"

var openConnections struct {
	sync.Mutex
	all []*fakeNetFD
}

var lastCallEnd time.Time

func registerConnection(fd *fakeNetFD) {
	openConnections.Lock()
	defer openConnections.Unlock()
	openConnections.all = append(openConnections.all, fd)

	if host.OnCallStart == nil {
		host.OnCallStart, host.OnCallEnd, lastCallEnd = startCall, endCall, time.Now()
	}
}

func unregisterConnection(fd *fakeNetFD) {
	openConnections.Lock()
	defer openConnections.Unlock()
	openConnections.all = slices.DeleteFunc(openConnections.all, func(other *fakeNetFD) bool { return other == fd })
}

func startCall() {
	openConnections.Lock()
	all := slices.Clone(openConnections.all)
	openConnections.Unlock()

	var minIdleTime time.Duration
	for _, fd := range all {
		if hasEnded := fd.readAhead(); hasEnded {
			minIdleTime = max(minIdleTime, fd.client.pingsAfter)
		}
	}
	if minIdleTime > 0 {
		time.Sleep(minIdleTime - time.Since(lastCallEnd))
	}
	host.RunUntilIdle()
}

// readAhead looks for the end of the input, which may follow a last error or a TLS alert.
//
// Pools peek at an idle socket, but not on WASI. So the next write must fail without sending anything, which tells them
// that a retry is safe.
func (fd *fakeNetFD) readAhead() (hasEnded bool) {
	fd.mutex.Lock()
	defer fd.mutex.Unlock()
	if fd.connection == nil {
		return false
	}

	for fd.readErr == nil {
		if len(fd.buffered) >= host.MaxTransferBytes {
			return false
		}
		bytes, err := fd.connection.Read()
		if len(bytes) == 0 && err == nil {
			return false
		}
		fd.buffered, fd.readErr = append(fd.buffered, bytes...), err
		host.Wake(fd.input.pollable)
	}

	fd.writeErr = &host.Failure{Kind: host.Reset, Message: closedBetweenCalls}
	fd.drop()
	return true
}

// endCall ends an instance whose client didn't reconnect. A single pgx.Conn never does, and would fail every message.
func endCall(hasFailed bool, description string) {
	if hasFailed && stringslite.Index(description, closedBetweenCalls) >= 0 {
		// The host reports only the last line.
		for _, line := range splitAtBytes(description, "\n") {
			print(line, "; ")
		}
		println("a new instance will connect again")
		os.Exit(1)
	}
	lastCallEnd = time.Now()
}
