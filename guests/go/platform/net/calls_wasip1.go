package net

import (
	"internal/host"
	"slices"
	"sync"
)

// No goroutine runs between two calls, while servers may close connections. This file lets clients catch up.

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

// readAhead looks for the end of the input, which may follow a last error or a TLS alert.
//
// Pools peek at an idle socket, but not on WASI. So the next write must fail without sending anything, which tells them
// that a retry is safe.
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
