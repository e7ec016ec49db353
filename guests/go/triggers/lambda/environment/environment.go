// Package environment sets the variables that a function expects on Lambda.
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

// APIHost is the address of our imitation of Lambda's runtime API. No real server can have this name.
const APIHost = "lambda.invalid"

// FunctionARN is the function's made-up AWS resource name. It has the same form for Python and JavaScript handlers.
var FunctionARN string

func init() {
	context := getContext()
	name, version := context.name.String(), context.version.String()
	region, _ := syscall.Getenv("AWS_REGION")
	account, isSet := syscall.Getenv("AWS_ACCOUNT_ID")
	if !isSet {
		account = "set-AWS_ACCOUNT_ID"
	}
	FunctionARN = "arn:pumphouse:lambda:" + region + ":" + account + ":function:" + name

	setDefault("AWS_LAMBDA_FUNCTION_NAME", name)
	setDefault("AWS_LAMBDA_FUNCTION_VERSION", version)
	setDefault("AWS_LAMBDA_FUNCTION_MEMORY_SIZE", decimal(context.memoryLimit))
	setDefault("AWS_LAMBDA_LOG_GROUP_NAME", name)
	setDefault("AWS_LAMBDA_LOG_STREAM_NAME", version)

	// The handler's settings must not override these three variables. Otherwise aws-lambda-go would fetch its events
	// elsewhere, or several at a time.
	syscall.Setenv("AWS_LAMBDA_RUNTIME_API", APIHost)
	syscall.Unsetenv("AWS_LAMBDA_MAX_CONCURRENCY")
	syscall.Unsetenv("_LAMBDA_SERVER_PORT")

	// The host offers the credentials of the handler's AWS role at this address. AWS SDKs from before November 2023
	// refuse it as a full URI, but accept it as a relative one.
	if uri, _ := syscall.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI"); uri == "http://169.254.170.2/credentials" {
		syscall.Unsetenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")
		syscall.Setenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/credentials")
	}
}

func setDefault(name, value string) {
	if _, isSet := syscall.Getenv(name); !isSet {
		syscall.Setenv(name, value)
	}
}

// decimal formats a number. We avoid strconv. This package would have to wait for it, and could then be initialized
// after one that reads the variables.
func decimal(number uint32) string {
	digit := string(rune('0' + number%10))
	if number < 10 {
		return digit
	}
	return decimal(number/10) + digit
}

// RemainingMilliseconds is the time until the host ends the call.
func RemainingMilliseconds() int64 { return int64(getContext().remainingMilliseconds) }

// Text is a string that the host has written. Its address has 32 bits, and the garbage collector doesn't see it.
type Text struct{ address, len uint32 }

// String returns a copy.
func (t Text) String() string {
	return string(unsafe.Slice((*byte)(unsafe.Pointer(uintptr(t.address))), t.len))
}

type abiContext struct {
	_                     structs.HostLayout
	name, version         Text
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
