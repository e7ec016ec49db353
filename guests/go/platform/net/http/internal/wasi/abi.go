// Package wasi sends HTTP requests through pumphouse:requests and wasi:http 0.2.
package wasi

import (
	"internal/host"
	"structs"
	"unsafe"
)

// This file declares the host's functions (see wit/) that the package calls. Arguments and results follow the canonical
// ABI, which defines how a WebAssembly component lays out WIT values in memory.

type (
	handle = host.Handle
	list   = host.List
)

// none is never the handle of a resource.
const none handle = 0

// result is the memory to which the host writes a function's result. Each method reads a field at a byte offset.
type result struct {
	_     structs.HostLayout
	words [7]uint64
}

func (r *result) tag(at int) uint8     { return *(*uint8)(unsafe.Add(unsafe.Pointer(r), at)) }
func (r *result) uint16(at int) uint16 { return *(*uint16)(unsafe.Add(unsafe.Pointer(r), at)) }
func (r *result) handle(at int) handle { return *(*handle)(unsafe.Add(unsafe.Pointer(r), at)) }
func (r *result) list(at int) list     { return *(*list)(unsafe.Add(unsafe.Pointer(r), at)) }

func listOf(text string) list {
	return list{Address: uint32(uintptr(unsafe.Pointer(unsafe.StringData(text)))), Len: uint32(len(text))}
}

// child returns a part of a resource, such as a request's body. It ignores errors, because `get` fails only if it is
// called twice for the same parent.
func child(get func(handle, *result), parent handle) handle {
	var to result
	get(parent, &to)
	return to.handle(4)
}

// These are cases of the WIT variant `body` in pumphouse:requests.
const (
	emptyBody uint32 = 0
	bytesBody uint32 = 2
)

//go:wasmimport pumphouse:requests/client@1.0.0 start
func startRequest(method, url, headers string, kind uint32, body *byte, count, connectTimeout, firstByteTimeout uint32) handle

//go:wasmimport pumphouse:requests/client@1.0.0 finish
func finishRequest(pollable handle, to *result)

//go:wasmimport wasi:http/types@0.2.12 [static]fields.from-list
func fieldsFromList(entries unsafe.Pointer, count uint32, to *result)

//go:wasmimport wasi:http/types@0.2.12 [method]fields.entries
func fieldsEntries(fields handle, to *result)

//go:wasmimport wasi:http/types@0.2.12 [resource-drop]fields
func dropFields(fields handle)

//go:wasmimport wasi:http/types@0.2.12 [constructor]outgoing-request
func newRequest(fields handle) handle

//go:wasmimport wasi:http/types@0.2.12 [method]outgoing-request.set-method
func setMethod(request handle, kind uint32, other string) (failed bool)

//go:wasmimport wasi:http/types@0.2.12 [method]outgoing-request.set-scheme
func setScheme(request handle, isSome bool, kind uint32, other string) (failed bool)

//go:wasmimport wasi:http/types@0.2.12 [method]outgoing-request.set-authority
func setAuthority(request handle, isSome bool, authority string) (failed bool)

//go:wasmimport wasi:http/types@0.2.12 [method]outgoing-request.set-path-with-query
func setPath(request handle, isSome bool, path string) (failed bool)

//go:wasmimport wasi:http/types@0.2.12 [method]outgoing-request.body
func requestBody(request handle, to *result)

//go:wasmimport wasi:http/types@0.2.12 [resource-drop]outgoing-request
func dropRequest(request handle)

//go:wasmimport wasi:http/types@0.2.12 [method]outgoing-body.write
func outgoingBodyStream(body handle, to *result)

//go:wasmimport wasi:http/types@0.2.12 [static]outgoing-body.finish
func finishOutgoingBody(body handle, hasTrailers bool, trailers handle, to *result)

//go:wasmimport wasi:http/types@0.2.12 [resource-drop]outgoing-body
func dropOutgoingBody(body handle)

//go:wasmimport wasi:http/outgoing-handler@0.2.12 handle
func sendRequest(request handle, hasOptions bool, options handle, to *result)

//go:wasmimport wasi:http/types@0.2.12 [method]future-incoming-response.subscribe
func subscribeToFuture(future handle) handle

//go:wasmimport wasi:http/types@0.2.12 [method]future-incoming-response.get
func futureResponse(future handle, to *result)

//go:wasmimport wasi:http/types@0.2.12 [resource-drop]future-incoming-response
func dropFuture(future handle)

//go:wasmimport wasi:http/types@0.2.12 [method]incoming-response.status
func responseStatus(response handle) uint32

//go:wasmimport wasi:http/types@0.2.12 [method]incoming-response.headers
func responseFields(response handle) handle

//go:wasmimport wasi:http/types@0.2.12 [method]incoming-response.consume
func responseBody(response handle, to *result)

//go:wasmimport wasi:http/types@0.2.12 [resource-drop]incoming-response
func dropResponse(response handle)

//go:wasmimport wasi:http/types@0.2.12 [method]incoming-body.stream
func incomingBodyStream(body handle, to *result)

//go:wasmimport wasi:http/types@0.2.12 [resource-drop]incoming-body
func dropIncomingBody(body handle)

//go:wasmimport wasi:http/types@0.2.12 http-error-code
func httpErrorCode(streamError handle, to *result)

//go:wasmimport wasi:io/error@0.2.12 [resource-drop]error
func dropError(streamError handle)

//go:wasmimport wasi:io/streams@0.2.12 [method]input-stream.read
func read(stream handle, maxBytes uint64, to *result)

//go:wasmimport wasi:io/streams@0.2.12 [method]input-stream.subscribe
func subscribeToInput(stream handle) handle

//go:wasmimport wasi:io/streams@0.2.12 [resource-drop]input-stream
func dropInput(stream handle)

//go:wasmimport wasi:io/streams@0.2.12 [method]output-stream.check-write
func checkWrite(stream handle, to *result)

//go:wasmimport wasi:io/streams@0.2.12 [method]output-stream.write
func write(stream handle, bytes *byte, count uint32, to *result)

//go:wasmimport wasi:io/streams@0.2.12 [method]output-stream.subscribe
func subscribeToOutput(stream handle) handle

//go:wasmimport wasi:io/streams@0.2.12 [resource-drop]output-stream
func dropOutput(stream handle)
