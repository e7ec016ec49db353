// Package host connects net, net/http and crypto/x509 to the Pumphouse host, and decides how long goroutines run in
// each call. `pumphouse build` adds it to Go's standard library.
package host

import (
	"structs"
	"unsafe"
)

// Handle refers to a resource, which is an object in the host. A resource must be dropped before its parent, such as a
// stream before the body that it came from.
type Handle uint32

// List is a list or a string as the host passes it. The address is a 32-bit number, so the garbage collector doesn't
// treat it as a pointer.
type List struct {
	_            structs.HostLayout
	Address, Len uint32
}

// Items returns a list's items without copying them. Call it before the next Release, which lets the garbage collector
// free the list. Once you have the slice, it keeps the items alive, even after a Release.
func Items[T any](list List) []T {
	if list.Len == 0 {
		return nil
	}
	return unsafe.Slice((*T)(unsafe.Pointer(uintptr(list.Address))), list.Len)
}

// Release lets the garbage collector free the host's earlier results, and runs a collection if the heap has doubled
// since the last one. The SDK (the package pumphouse) defines it. Projects keep their own copies of the SDK, which may
// be old, so the link name must never change.
//
//go:linkname Release net/http/internal/wasi.release
func Release()

//go:wasmimport pumphouse:background/work@1.0.0 set-next-due
func setNextDue(isSet bool, milliseconds uint64)

//go:wasmimport pumphouse:background/work@1.0.0 report-failure
func reportFailure(text string)

type lambdaContext struct {
	_                     structs.HostLayout
	name, version         List
	memoryLimit           uint32
	remainingMilliseconds uint64
}

//go:wasmimport pumphouse:aws/lambda@1.0.0 get-context
func getLambdaContext(to *lambdaContext)

//go:wasmimport wasi:clocks/monotonic-clock@0.2.12 subscribe-duration
func subscribeToClock(nanoseconds uint64) Handle

//go:wasmimport wasi:io/poll@0.2.12 poll
func poll(pollables *Handle, count uint32, to *List)

// DropPollable frees a pollable, which is a handle that becomes ready when an event happens in the host. No goroutine
// may still be watching it.
func DropPollable(pollable Handle) { dropPollable(pollable) }

//go:wasmimport wasi:io/poll@0.2.12 [resource-drop]pollable
func dropPollable(pollable Handle)
