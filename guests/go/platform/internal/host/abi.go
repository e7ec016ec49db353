// Package host connects net, net/http and crypto/x509 to the host, and has the life cycle of an instance.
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

// DropPollable frees a pollable that no goroutine watches.
func DropPollable(pollable Handle) { dropPollable(pollable) }

//go:wasmimport wasi:io/poll@0.2.12 [resource-drop]pollable
func dropPollable(pollable Handle)
