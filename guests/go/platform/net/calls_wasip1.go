package net

import (
	"internal/host"
	"slices"
	"sync"
)

// No goroutine runs between two calls of the handler, but servers may close connections during that time. This file
// checks each open connection at the start of a call, so that clients notice.

var openConnections struct {
	sync.Mutex
	all []*fakeNetFD
}

func registerConnection(fd *fakeNetFD) {
	openConnections.Lock()
	defer openConnections.Unlock()
	openConnections.all = append(openConnections.all, fd)
	host.ReadInput = readInput
}

func unregisterConnection(fd *fakeNetFD) {
	openConnections.Lock()
	defer openConnections.Unlock()
	openConnections.all = slices.DeleteFunc(openConnections.all, func(other *fakeNetFD) bool { return other == fd })
}

func readInput() {
	openConnections.Lock()
	all := slices.Clone(openConnections.all)
	openConnections.Unlock()

	for _, fd := range all {
		fd.readAhead()
	}
}

// readAhead buffers the input that has arrived, to find out whether the server has closed the connection. The end of
// the input may be behind other bytes, such as a last error message or a TLS alert.
//
// On other systems, connection pools detect a closed socket by peeking at it, but they can't on WASI. So if the server
// has closed the connection, we make the next write fail without sending anything. That tells the pool that it can
// safely retry on another connection.
func (fd *fakeNetFD) readAhead() {
	fd.mutex.Lock()
	defer fd.mutex.Unlock()
	if fd.connection == nil {
		return
	}

	for fd.readErr == nil {
		if len(fd.buffered) >= host.MaxTransferBytes {
			return
		}
		bytes, err := fd.connection.Read()
		if len(bytes) == 0 && err == nil {
			return
		}
		fd.buffered, fd.readErr = append(fd.buffered, bytes...), err
		host.Wake(fd.input.pollable)
	}

	fd.writeErr = &host.Failure{Kind: host.Reset, Message: "the connection was closed between two messages"}
	fd.drop()
}
