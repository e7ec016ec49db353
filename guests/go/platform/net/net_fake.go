// On WASI, Go has only a simulated network in memory. This file replaces it with real TCP connections, which the
// Pumphouse host makes. See docs/adr/0103-go-sockets.md.

package net

import (
	"context"
	"errors"
	"internal/host"
	"internal/stringslite"
	"io"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// operationsPerYield is the number of reads or writes after which a goroutine yields. Nothing preempts goroutines on
// WASI, so a goroutine whose server is always ready would otherwise never block, and no timer could fire.
const operationsPerYield = 16

var errOnlyAsked = errors.New("the host makes the connections for HTTP, so a Transport's dialer can't use them")

// isOnlyAsked reports whether net/http wants to know where a dialer would connect. A Transport's Dial has no context.
func isOnlyAsked(ctx context.Context) bool {
	return ctx.Value(host.AskedDialer{}) != nil || isCalledBy("net/http.(*Transport).wasiAskDialer")
}

// fakeNetFD is a TCP connection. Despite the "fake", it is a real one: the rest of Go's package net expects this name.
type fakeNetFD struct {
	unsupportedOperations
	input, output direction

	// mutex guards the fields below. It isn't held while waiting.
	mutex sync.Mutex
	// connection is nil after drop. Then readErr and writeErr are both set.
	connection *host.Connection
	// buffered has input that wasn't read yet. Read returns it before it returns readErr.
	buffered          []byte
	readErr, writeErr error
	dialogue          host.Dialogue
}

type direction struct {
	// mutex is held for a whole Read or Write, so that concurrent writes aren't interleaved.
	mutex      sync.Mutex
	deadline   pipeDeadline
	pollable   host.Handle
	operations uint
}

func (d *direction) checkDeadline() error {
	d.operations++
	if d.operations%operationsPerYield == 0 {
		runtime.Gosched()
	}

	if isClosedChan(d.deadline.wait()) {
		return os.ErrDeadlineExceeded
	}
	return nil
}

func socket(ctx context.Context, network string, family, sotype, _ int, _ bool, local, remote sockaddr,
	control func(context.Context, string, string, syscall.RawConn) error,
) (*netFD, error) {
	server, isTCP := remote.(*TCPAddr)
	switch {
	case remote == nil:
		return nil, errors.New("handlers can't listen; they get their messages from a subscription")
	case !isTCP:
		return nil, errors.New("handlers have no UDP or Unix sockets; use TCP, with `grants.tcp`")
	case control != nil || (local != nil && !local.isWildcard()):
		return nil, errors.New("the host makes the connections; remove the Dialer's Control and LocalAddr")
	case server.Port < 0 || server.Port > 0xffff:
		return nil, &AddrError{Err: "invalid port", Addr: server.String()}
	}

	connected := &fakeNetFD{
		input:  direction{deadline: makePipeDeadline()},
		output: direction{deadline: makePipeDeadline()},
	}
	if isOnlyAsked(ctx) {
		connected.readErr, connected.writeErr = errOnlyAsked, errOnlyAsked
	} else if err := connected.connect(ctx, server); err != nil {
		return nil, err
	}
	fd := &netFD{family: family, sotype: sotype, net: network, isConnected: true, fakeNetFD: connected}
	fd.pfd.Sysfd = -1 // SyscallConn must not reach the standard input
	fd.setAddr(&TCPAddr{IP: IPv4zero}, server)
	return fd, nil
}

func (fd *fakeNetFD) connect(ctx context.Context, server *TCPAddr) error {
	name := hostOfIP(server.IP)
	if name == "" {
		name = "localhost"
	}

	// Google's gRPC clients dial as soon as they are created. The host's error would suggest a TCP grant, but their
	// calls fail even with that grant. So we give the right advice here.
	if stringslite.HasSuffix(name, ".googleapis.com") && isCalledBy("google.golang.org/grpc") {
		return errors.New("handlers can't call Google over gRPC; use the client's NewRESTClient")
	}

	connection := host.Connect(name, uint16(server.Port))
	fd.connection, fd.input.pollable, fd.output.pollable = connection, connection.Readable, connection.Writable
	fd.dialogue.NoteOutput()
	err := fd.retry(connection.Writable, ctx.Done(), connection.IsEstablished)
	if err == nil {
		registerConnection(fd)
		return nil
	}

	fd.Close()
	failure, isFailure := err.(*host.Failure)
	switch {
	case !isFailure:
		return mapErr(ctx.Err())
	case failure.Kind == host.DNS:
		return &DNSError{Err: failure.Message, Name: name}
	case failure.Kind == host.Denied:
		failure.Message = findAdvice() + failure.Message
	}
	return failure
}

// retry calls attempt, with the mutex held, until it is done or fails. Between attempts, it waits for the pollable.
//
// It makes one more attempt after the deadline has expired. The instance is frozen between two messages, so the
// deadline may have passed during that time although the server answered long before.
func (fd *fakeNetFD) retry(pollable host.Handle, expired <-chan struct{}, attempt func() (isDone bool, err error)) error {
	fd.mutex.Lock()
	defer fd.mutex.Unlock()

	for {
		if isDone, err := attempt(); isDone || err != nil {
			return err
		}
		if isClosedChan(expired) {
			return os.ErrDeadlineExceeded
		}

		ready := fd.dialogue.Watch(pollable)
		fd.mutex.Unlock()
		select {
		case <-ready:
		case <-expired:
		}
		fd.mutex.Lock()

		// Stop watching the pollable, unless the connection was dropped. Then the handle may already belong to another
		// connection.
		if fd.connection != nil {
			host.Wake(pollable)
		}
	}
}

func (fd *fakeNetFD) Read(buffer []byte) (count int, err error) {
	fd.input.mutex.Lock()
	defer fd.input.mutex.Unlock()
	if err := fd.input.checkDeadline(); err != nil || len(buffer) == 0 {
		return 0, err
	}

	host.Release()
	err = fd.retry(fd.input.pollable, fd.input.deadline.wait(), func() (bool, error) {
		if len(fd.buffered) == 0 && fd.readErr == nil {
			fd.buffered, fd.readErr = fd.connection.Read()
		}
		if len(fd.buffered) == 0 {
			return false, fd.readErr
		}

		fd.dialogue.NoteInput()
		count = copy(buffer, fd.buffered)
		fd.buffered = fd.buffered[count:]
		return true, nil
	})
	return count, err
}

func (fd *fakeNetFD) Write(bytes []byte) (count int, err error) {
	fd.output.mutex.Lock()
	defer fd.output.mutex.Unlock()
	if err := fd.output.checkDeadline(); err != nil {
		return 0, err
	}

	host.Release()
	err = fd.retry(fd.output.pollable, fd.output.deadline.wait(), func() (bool, error) {
		if fd.writeErr != nil || len(bytes) == 0 {
			return true, fd.writeErr
		}

		if fd.dialogue.NoteOutput() {
			// The server now owes a reply. Wake a goroutine that is already reading, so that it registers as waiting
			// for that reply.
			host.Wake(fd.input.pollable)
		}
		accepted, err := fd.connection.Write(bytes[count:])
		count += accepted
		return count == len(bytes), err
	})
	return count, err
}

func (fd *fakeNetFD) Close() error {
	fd.SetDeadline(noDeadline)

	fd.mutex.Lock()
	defer fd.mutex.Unlock()
	if fd.readErr == ErrClosed {
		return ErrClosed
	}
	fd.buffered, fd.readErr, fd.writeErr = nil, ErrClosed, ErrClosed
	fd.drop()
	return nil
}

func (fd *fakeNetFD) drop() {
	if fd.connection != nil {
		fd.connection.Drop()
		fd.connection = nil
		unregisterConnection(fd)
	}
}

func (fd *fakeNetFD) closeRead() error {
	fd.mutex.Lock()
	defer fd.mutex.Unlock()
	if fd.connection == nil {
		return fd.writeErr
	}

	fd.readErr = io.EOF
	host.Wake(fd.input.pollable)
	// Stop checking this connection at the start of each call. Otherwise readAhead would find our io.EOF, and conclude
	// that the server has closed the connection.
	unregisterConnection(fd)
	return nil
}

func (fd *fakeNetFD) closeWrite() error {
	fd.mutex.Lock()
	defer fd.mutex.Unlock()
	if fd.connection == nil {
		return fd.writeErr
	}

	fd.connection.EndOutput()
	fd.writeErr = syscall.EPIPE
	host.Wake(fd.output.pollable)
	return nil
}

func (fd *fakeNetFD) SetDeadline(deadline time.Time) error {
	fd.input.deadline.set(deadline)
	fd.output.deadline.set(deadline)
	return nil
}

func (fd *fakeNetFD) SetReadDeadline(deadline time.Time) error {
	fd.input.deadline.set(deadline)
	return nil
}

func (fd *fakeNetFD) SetWriteDeadline(deadline time.Time) error {
	fd.output.deadline.set(deadline)
	return nil
}
