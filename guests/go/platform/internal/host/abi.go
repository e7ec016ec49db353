// Package host connects net, net/http and crypto/x509 to the host.
package host

import (
	"structs"
	"unsafe"
)

// Handle refers to one of the host's resources. A resource must be dropped before the one that it came from.
type Handle uint32

// List is a list or a string. Its address has 32 bits, and the garbage collector doesn't see it.
type List struct {
	_            structs.HostLayout
	Address, Len uint32
}

// Items returns the host's data without copying it. Call it before the next Release; the slice then keeps the data.
func Items[T any](list List) []T {
	if list.Len == 0 {
		return nil
	}
	return unsafe.Slice((*T)(unsafe.Pointer(uintptr(list.Address))), list.Len)
}

// Release frees the host's earlier results, and collects garbage if it is time. The package pumphouse defines it.
// Projects have their own copies of that package, so the name for the linker must never change.
//
//go:linkname Release net/http/internal/wasi.release
func Release()

// The package pumphouse calls this before the handler, if it is set. Copies from before `grants.tcp` don't.
//
//go:linkname OnCallStart
var OnCallStart func()

//go:wasmimport wasi:clocks/monotonic-clock@0.2.12 subscribe-duration
func subscribeToClock(nanoseconds uint64) Handle

//go:wasmimport wasi:io/poll@0.2.12 poll
func poll(pollables *Handle, count uint32, to *List)

// DropPollable frees a pollable that no goroutine watches.
func DropPollable(pollable Handle) { dropPollable(pollable) }

//go:wasmimport wasi:io/poll@0.2.12 [resource-drop]pollable
func dropPollable(pollable Handle)
