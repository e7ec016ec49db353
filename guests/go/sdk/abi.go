//go:build go1.24 && wasip1

package pumphouse

import (
	"bytes"
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"time"
	"unsafe"
)

// This file connects the SDK to the host, through the interfaces pumphouse:handler@1.0.0 and pumphouse:batch@1.0.0. The
// types named abi… follow the canonical ABI, which defines how a WebAssembly component lays out WIT values in memory.
// They store addresses as numbers, because those have 32 bits and Go's pointers have 64.

type abiText struct {
	data uint32
	len  uint32
}

type abiOptionalText struct {
	there uint8
	text  abiText
}

type abiOptionalNumber struct {
	there  uint8
	number uint64
}

type abiHeader struct{ name, value abiText }

type abiHeaders struct{ data, len uint32 }

type abiMessage struct {
	id, source    abiText
	deliveryCount uint32
	headers       abiHeaders
	contentType   abiOptionalText
	orderingKey   abiOptionalText
	publishedAt   abiOptionalNumber
	body          abiText
}

type abiDeferral struct {
	kind  uint8
	delay abiOptionalNumber
}

type abiRejection struct {
	kind        uint8
	_           [7]uint8
	reason      uint8
	description abiText
}

// These lines compile only if the layouts match the ABI.
var (
	_ [unsafe.Sizeof(abiMessage{}) - 80]struct{}
	_ [80 - unsafe.Sizeof(abiMessage{})]struct{}
	_ [24 - unsafe.Sizeof(abiDeferral{})]struct{}
	_ [unsafe.Sizeof(abiDeferral{}) - 24]struct{}
	_ [unsafe.Offsetof(abiRejection{}.description) - 12]struct{}
)

// startup has the memory for allocations before Go's runtime has started. They come from the adapter that translates
// Go's WASI 0.1 (wasip1) calls to WASI 0.2.
var startup struct {
	memory [3 * 65536]byte
	taken  uintptr
	done   bool
}

// kept refers to the blocks that the host reads or writes. Otherwise the garbage collector could free them during a
// call.
var kept [][]byte

func init() { start() }

func start() {
	if !startup.done {
		startup.done = true
		debug.SetGCPercent(-1)
	}
}

// minHeap is the heap size below which we never collect garbage.
//
// Automatic collection is off, because it could start in realloc, which the host calls to get memory for a message. The
// collector asks the host for the time, but any call to the host during realloc traps (ends the instance). Instead, the
// function `release` collects garbage at the start of each call, HTTP request and read.

const minHeap = 4 << 20

var (
	heap      = []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	collectAt = uint64(minHeap)
)

// release frees the blocks that the host has written, so callers must have copied their contents. It also collects
// garbage if the heap has doubled. The link name is for the code that `pumphouse build` adds to the standard library.
//
//go:linkname release net/http/internal/wasi.release
func release() {
	start() // another package may send a request before this one is initialized
	kept = nil
	if heapSize() < collectAt {
		return
	}

	// Other goroutines run during the collection. This keeps them from starting another one.
	collectAt = math.MaxUint64
	runtime.GC()
	collectAt = max(2*heapSize(), minHeap)
}

func heapSize() uint64 {
	metrics.Read(heap)
	return heap[0].Value.Uint64()
}

//go:wasmexport cabi_realloc
//go:nosplit
func realloc(_ unsafe.Pointer, _, align, size uint32) unsafe.Pointer {
	if startup.done {
		return allocate(align, size)
	}
	base := uintptr(unsafe.Pointer(&startup.memory))
	at := (base+startup.taken+uintptr(align)-1)&^(uintptr(align)-1) - base
	startup.taken = at + uintptr(size)
	return unsafe.Pointer(&startup.memory[at])
}

func allocate(align, size uint32) unsafe.Pointer {
	if size == 0 {
		return unsafe.Pointer(uintptr(align))
	}
	// During a garbage collection, Go makes any goroutine that allocates help with it. That asks the host for the time,
	// which would trap here (see minHeap). So we pin this goroutine, because Go exempts pinned ones.
	pin()
	defer unpin()

	// The ABI needs an alignment of 8 at most. Go aligns blocks of 8 bytes or more that way.
	block := make([]byte, max(size, 8))
	kept = append(kept, block)
	return unsafe.Pointer(&block[0])
}

//go:linkname pin runtime.procPin
func pin() int

//go:linkname unpin runtime.procUnpin
func unpin()

func pointer(address uint32) unsafe.Pointer { return unsafe.Pointer(uintptr(address)) }

const maxText = 64 << 10

// textOf converts a string for the host. It keeps only the first maxText bytes, and replaces invalid UTF-8.
func textOf(text string) abiText {
	block := []byte(strings.ToValidUTF8(text[:min(len(text), maxText)], "\uFFFD"))
	kept = append(kept, block)
	return abiText{uint32(uintptr(unsafe.Pointer(unsafe.SliceData(block)))), uint32(len(block))}
}

// These methods copy the data, so that the handler may keep the message after the call.

func (t abiText) string() string {
	if t.len == 0 {
		return ""
	}
	return strings.Clone(unsafe.String((*byte)(pointer(t.data)), t.len))
}

func (t abiText) bytes() []byte {
	if t.len == 0 {
		return []byte{}
	}
	return bytes.Clone(unsafe.Slice((*byte)(pointer(t.data)), t.len))
}

func (h abiHeaders) headers() (headers []Header) {
	if h.len == 0 {
		return nil
	}
	for _, header := range unsafe.Slice((*abiHeader)(pointer(h.data)), h.len) {
		headers = append(headers, Header{header.name.string(), header.value.string()})
	}
	return headers
}

func (t abiOptionalText) string() string {
	if t.there == 0 {
		return ""
	}
	return t.text.string()
}

func (m *abiMessage) message() *Message {
	made := &Message{
		ID:            m.id.string(),
		Source:        m.source.string(),
		DeliveryCount: m.deliveryCount,
		ContentType:   m.contentType.string(),
		OrderingKey:   m.orderingKey.string(),
		Body:          m.body.bytes(),
		Headers:       m.headers.headers(),
	}
	if m.publishedAt.there != 0 {
		made.PublishedAt = time.UnixMilli(int64(m.publishedAt.number))
	}
	return made
}

// abiResult has room for an outcome, or the abiText of an error.
type abiResult struct {
	failed  uint8
	payload abiOutcome
}

// answer has the result of handle. The host reads it after that function has returned.
var answer abiResult

// `pumphouse build` adds the package internal/host, which sets these three functions. That package runs the other
// goroutines before and after the handler, and knows which of them the current message has started.

//go:linkname onCallStart internal/host.OnCallStart
var onCallStart func()

//go:linkname onCallEnd internal/host.OnCallEnd
var onCallEnd func(isAck bool) error

//go:linkname isOwnWork internal/host.IsOwnWork
var isOwnWork func() bool

var hasHadMessage bool

func finishGoroutines(isAck bool) error {
	if onCallEnd == nil {
		return nil
	}
	return onCallEnd(isAck)
}

// checkOwner refuses publishing and SQL in background work, which is any goroutine that the current message didn't
// start. Otherwise the outcome of an unrelated message would commit or drop their effects. Before the first message it
// refuses nothing, because the host then returns its own error.
func checkOwner(action string) error {
	if !hasHadMessage || isOwnWork == nil || isOwnWork() {
		return nil
	}
	return Errorf("can't %s in background work; do that in the handler, or in a goroutine that it starts", action)
}

// run calls the handler with messages that were copied from the host's memory.
func run(messages []*Message) (Results, error) {
	release()
	hasHadMessage = true
	if onCallStart != nil {
		onCallStart()
	}
	return call(messages)
}

// abiOutcome has room for an abiDeferral or an abiRejection.
type abiOutcome [3]uint64

func (to *abiOutcome) set(outcome outcome) {
	if outcome.kind == rejected {
		description := textOf(outcome.description)
		*(*abiRejection)(unsafe.Pointer(to)) = abiRejection{kind: rejected, reason: uint8(outcome.reason), description: description}
		return
	}

	deferral := (*abiDeferral)(unsafe.Pointer(to))
	deferral.kind = outcome.kind
	if outcome.hasDelay {
		deferral.delay = abiOptionalNumber{1, outcome.delayMillis}
	}
}

//go:wasmexport pumphouse:handler/incoming-handler@1.0.0#handle
func handle(from unsafe.Pointer) unsafe.Pointer {
	results, err := run([]*Message{(*abiMessage)(from).message()})
	answer = abiResult{}
	if err != nil {
		answer.failed = 1
		*(*abiText)(unsafe.Pointer(&answer.payload)) = textOf(describe(err))
	} else {
		answer.payload.set(decide(results[0]))
	}
	return unsafe.Pointer(&answer)
}

//go:wasmexport cabi_post_pumphouse:handler/incoming-handler@1.0.0#handle
func post(unsafe.Pointer) { kept = nil }

// batchAnswer has the result of handleBatch. The host reads it after that function has returned.
var batchAnswer struct {
	failed uint8
	// The text of an error, or the address and the length of outcomes.
	payload  abiText
	outcomes []abiOutcome
}

//go:wasmexport pumphouse:batch/batch-handler@1.0.0#handle-batch
func handleBatch(from, count uint32) unsafe.Pointer {
	var messages []*Message
	received := abiList[abiMessage]{from, count}.items()
	for at := range received {
		messages = append(messages, received[at].message())
	}

	// The host sends an empty batch to ask whether the program takes batches.
	var results Results
	var err error
	if count > 0 {
		results, err = run(messages)
	} else if batchHandler == nil {
		err = errNoBatches
	}

	if err != nil {
		batchAnswer.failed, batchAnswer.payload = 1, textOf(describe(err))
		return unsafe.Pointer(&batchAnswer)
	}
	// The extra element gives us a valid, aligned address even if there are no results.
	outcomes := make([]abiOutcome, len(results)+1)
	for at, result := range results {
		outcomes[at].set(decide(result))
	}
	batchAnswer.failed, batchAnswer.outcomes = 0, outcomes
	batchAnswer.payload = abiText{uint32(uintptr(unsafe.Pointer(&outcomes[0]))), uint32(len(results))}
	return unsafe.Pointer(&batchAnswer)
}

//go:wasmexport cabi_post_pumphouse:batch/batch-handler@1.0.0#handle-batch
func postBatch(unsafe.Pointer) { kept, batchAnswer.outcomes = nil, nil }

//go:wasmimport wasi:logging/logging@0.1.0-draft log
func abiLog(level, context, contextLen, text, len uint32)

// Log writes a line to the host's log.
func Log(level Level, text string) {
	line := textOf(text)
	abiLog(uint32(level), 0, 0, line.data, line.len)
}

// valueAdvice returns advice for a missing setting or secret. It is empty here, because the host adds its own.
func valueAdvice(string) string { return "" }

type abiSetting struct {
	failed uint8
	value  struct {
		there uint8
		text  abiText
	}
}

//go:wasmimport wasi:config/store@0.2.0-rc.1 get
func abiConfig(name unsafe.Pointer, len uint32, to unsafe.Pointer)

// LookupSetting returns the setting with this name, and whether it exists. It needs `grants.settings`.
func LookupSetting(name string) (string, bool) {
	setting := new(abiSetting)
	abiConfig(unsafe.Pointer(unsafe.StringData(name)), uint32(len(name)), unsafe.Pointer(setting))
	if setting.failed != 0 || setting.value.there == 0 {
		return "", false
	}
	return setting.value.text.string(), true
}

//go:wasmimport pumphouse:handler/secrets@1.0.0 get
func abiSecret(name unsafe.Pointer, len uint32, to unsafe.Pointer)

// LookupSecret returns the secret with this name, and whether it exists. It needs `grants.secrets`.
func LookupSecret(name string) (string, bool) {
	secret := new(abiOptionalText)
	abiSecret(unsafe.Pointer(unsafe.StringData(name)), uint32(len(name)), unsafe.Pointer(secret))
	return secret.string(), secret.there != 0
}

//go:wasmimport pumphouse:handler/subscription@1.0.0 hold
func abiHold(milliseconds uint64)

func hold(duration time.Duration) { abiHold(uint64(duration.Milliseconds())) }

type abiFetched struct {
	failed uint8
	// If the request failed, the abiText of the error is here instead.
	response struct {
		status  uint16
		headers abiHeaders
		body    abiText
	}
}

//go:wasmimport pumphouse:handler/http@1.0.0 fetch
func abiFetch(method, methodLen, url, urlLen uint32, headers unsafe.Pointer, headerCount uint32, body unsafe.Pointer, bodyLen uint32, to unsafe.Pointer)

func fetch(request Request) (*Response, error) {
	release()
	var headers []abiHeader
	for name, value := range request.Headers {
		headers = append(headers, abiHeader{textOf(name), textOf(value)})
	}
	method, url, fetched := textOf(request.Method), textOf(request.URL), new(abiFetched)
	abiFetch(method.data, method.len, url.data, url.len,
		unsafe.Pointer(unsafe.SliceData(headers)), uint32(len(headers)),
		unsafe.Pointer(unsafe.SliceData(request.Body)), uint32(len(request.Body)),
		unsafe.Pointer(fetched))
	response := &fetched.response
	if fetched.failed != 0 {
		return nil, Errorf("%s", (*abiText)(unsafe.Pointer(response)).string())
	}
	return &Response{int(response.status), response.headers.headers(), response.body.bytes()}, nil
}
