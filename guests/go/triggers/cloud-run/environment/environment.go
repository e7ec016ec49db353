// Package environment sets the variables that a function expects on Cloud Run, and asks the host about the call.
//
// Other packages read the variables while they are initialized, so this package must be initialized before them. Go
// initializes a package after its imports, and otherwise in the order of import paths. So our path starts with a digit
// (0pumphouse/…), and we import little more than syscall, which any reader of a variable needs too.
package environment

import (
	"structs"
	"syscall"
	"unsafe"
)

// EntryPoint is the name of the function to call, or empty to call the only registered one. The build fills it in.
const EntryPoint = "ENTRY_POINT"

func init() {
	context := getContext()
	SetDefault("K_SERVICE", context.name.string())
	SetDefault("K_REVISION", context.version.string())
	if EntryPoint != "" {
		SetDefault("FUNCTION_TARGET", EntryPoint)
	}
}

// SetDefault sets an environment variable, unless one of the handler's settings already defines it.
func SetDefault(name, value string) {
	if _, isSet := syscall.Getenv(name); !isSet {
		syscall.Setenv(name, value)
	}
}

// RemainingMilliseconds is the time until the host ends the call.
func RemainingMilliseconds() int64 { return int64(getContext().remainingMilliseconds) }

// CloudEvent returns the current message as JSON.
func CloudEvent() []byte {
	event := new(abiText)
	abiCloudEvent(unsafe.Pointer(event))
	return event.bytes()
}

type abiText struct{ address, len uint32 }

// bytes returns the text without copying it. The slice keeps the data from being collected.
func (t abiText) bytes() []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(uintptr(t.address))), t.len)
}

func (t abiText) string() string { return string(t.bytes()) }

type abiContext struct {
	_                     structs.HostLayout
	name, version         abiText
	memoryLimit           uint32
	remainingMilliseconds uint64
}

func getContext() *abiContext {
	context := new(abiContext)
	abiGetContext(unsafe.Pointer(context))
	return context
}

//go:wasmimport pumphouse:aws/lambda@1.0.0 get-context
func abiGetContext(to unsafe.Pointer)

//go:wasmimport pumphouse:google/events@1.0.0 cloud-event
func abiCloudEvent(to unsafe.Pointer)
