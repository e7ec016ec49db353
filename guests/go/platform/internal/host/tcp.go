package host

import (
	"io"
	"structs"
	"syscall"
	"unsafe"
)

// This file calls the host's interface for TCP, wit/deps/pumphouse-tcp.wit. Its structs follow the canonical ABI, which
// defines how a WebAssembly component lays out WIT values in memory.

// MaxTransferBytes is the most that one read or write transfers.
const MaxTransferBytes = 64 << 10

// FailureKind is a case of the WIT enum `failure-kind`. The cases for TLS don't occur, because Go does TLS itself.
type FailureKind uint8

const (
	Denied FailureKind = iota
	DNS
	Refused
	Unreachable
	TimedOut
	Limit
	Reset
)

// Failure is the reason why a connection failed. It is a net.Error.
type Failure struct {
	Kind    FailureKind
	Message string
}

func (f *Failure) Error() string   { return f.Message }
func (f *Failure) Timeout() bool   { return f.Kind == TimedOut }
func (f *Failure) Temporary() bool { return f.Kind == TimedOut || f.Kind == Limit }

// Unwrap returns the error that a real socket would give, because libraries use it to decide whether to retry.
func (f *Failure) Unwrap() error {
	switch f.Kind {
	case Denied:
		return syscall.EACCES
	case Refused:
		return syscall.ECONNREFUSED
	case Unreachable:
		return syscall.EHOSTUNREACH
	case TimedOut:
		return syscall.ETIMEDOUT
	case Limit:
		return syscall.EMFILE
	case Reset:
		return syscall.ECONNRESET
	}
	return nil
}

// result receives a WIT `result<T, failure>`, where T is a bool, a u32 or an optional list.
type result struct {
	_      structs.HostLayout
	failed uint8
	// value is a u32, a bool, an option's tag or a failure's kind. For all but the u32, only the lowest byte is valid.
	value uint32
	list  List
}

func (r *result) failure() error {
	return &Failure{FailureKind(r.value), string(Items[byte](r.list))}
}

// Connection is a TCP connection in the host. Its methods don't block, and must not run concurrently.
type Connection struct {
	handle Handle
	// Readable and Writable are pollables: handles that become ready when a read or a write can make progress.
	Readable, Writable Handle
	result             result
}

// Connect starts to connect. The name must be UTF-8.
func Connect(name string, port uint16) *Connection {
	const directionRead, directionWrite = 0, 1

	Release()
	handle := connect(name, uint32(port))
	return &Connection{
		handle:   handle,
		Readable: subscribe(handle, directionRead),
		Writable: subscribe(handle, directionWrite),
	}
}

func (c *Connection) IsEstablished() (bool, error) {
	isEstablished(c.handle, &c.result)
	if c.result.failed != 0 {
		return false, c.result.failure()
	}
	return uint8(c.result.value) != 0, nil
}

// Read returns the bytes that have arrived, which may be none, or io.EOF.
func (c *Connection) Read() ([]byte, error) {
	read(c.handle, MaxTransferBytes, &c.result)
	if c.result.failed != 0 {
		return nil, c.result.failure()
	}
	if uint8(c.result.value) == 0 {
		return nil, io.EOF
	}
	return Items[byte](c.result.list), nil
}

// Write returns how many bytes the host has accepted.
func (c *Connection) Write(bytes []byte) (int, error) {
	write(c.handle, unsafe.SliceData(bytes), uint32(min(len(bytes), MaxTransferBytes)), &c.result)
	if c.result.failed != 0 {
		return 0, c.result.failure()
	}
	return int(c.result.value), nil
}

func (c *Connection) EndOutput() { endOutput(c.handle) }

// Drop closes the connection, and wakes the goroutines that wait for it.
func (c *Connection) Drop() {
	Wake(c.Readable)
	Wake(c.Writable)
	dropPollable(c.Readable)
	dropPollable(c.Writable)
	dropConnection(c.handle)
}

// IsGranted reports whether `grants.tcp` has this name, with any port. The name must be UTF-8.
func IsGranted(name string) bool { return isGranted(name) != 0 }

// CertificateAuthorities returns the root certificates that the host trusts, in DER.
func CertificateAuthorities() [][]byte {
	Release()
	var all List
	getCertificateAuthorities(&all)

	lists := Items[List](all)
	certificates := make([][]byte, len(lists))
	for at, list := range lists {
		certificates[at] = Items[byte](list)
	}
	return certificates
}

//go:wasmimport pumphouse:system/server-names@1.0.0 is-granted
func isGranted(name string) uint32

//go:wasmimport pumphouse:tcp/connections@1.0.0 connect
func connect(name string, port uint32) Handle

//go:wasmimport pumphouse:tcp/connections@1.0.0 get-certificate-authorities
func getCertificateAuthorities(to *List)

//go:wasmimport pumphouse:tcp/connections@1.0.0 [method]connection.is-established
func isEstablished(connection Handle, to *result)

//go:wasmimport pumphouse:tcp/connections@1.0.0 [method]connection.read
func read(connection Handle, maxBytes uint32, to *result)

//go:wasmimport pumphouse:tcp/connections@1.0.0 [method]connection.write
func write(connection Handle, bytes *byte, count uint32, to *result)

//go:wasmimport pumphouse:tcp/connections@1.0.0 [method]connection.end-output
func endOutput(connection Handle)

//go:wasmimport pumphouse:tcp/connections@1.0.0 [method]connection.subscribe
func subscribe(connection Handle, direction uint32) Handle

//go:wasmimport pumphouse:tcp/connections@1.0.0 [resource-drop]connection
func dropConnection(connection Handle)
