package wasi

import (
	"internal/host"
	"io"
	"strings"
	"syscall"
)

// codes has the cases of wasi:http's `error-code`, in their order.
var codes = [...]string{
	"DNS-timeout", "DNS-error", "destination-not-found", "destination-unavailable", "destination-IP-prohibited",
	"destination-IP-unroutable", "connection-refused", "connection-terminated", "connection-timeout",
	"connection-read-timeout", "connection-write-timeout", "connection-limit-reached", "TLS-protocol-error",
	"TLS-certificate-error", "TLS-alert-received", "HTTP-request-denied", "HTTP-request-length-required",
	"HTTP-request-body-size", "HTTP-request-method-invalid", "HTTP-request-URI-invalid",
	"HTTP-request-URI-too-long", "HTTP-request-header-section-size", "HTTP-request-header-size",
	"HTTP-request-trailer-section-size", "HTTP-request-trailer-size", "HTTP-response-incomplete",
	"HTTP-response-header-section-size", "HTTP-response-header-size", "HTTP-response-body-size",
	"HTTP-response-trailer-section-size", "HTTP-response-trailer-size", "HTTP-response-transfer-coding",
	"HTTP-response-content-coding", "HTTP-response-timeout", "HTTP-upgrade-failed", "HTTP-protocol-error",
	"loop-detected", "configuration-error", "internal-error",
}

// hostError is the host's reason why a request failed. It is a net.Error.
type hostError struct{ code, detail string }

// errorAt reads an `error-code` at this byte offset of a result.
func errorAt(from *result, at int) error {
	err := &hostError{code: codes[from.tag(at)]}
	switch err.code {
	case "HTTP-request-denied", "destination-IP-prohibited":
		err.detail = "`grants.http` doesn't allow the request; the warning `grant missing` says what to add"
	case "DNS-error", "internal-error":
		if hasText := from.tag(at+8) != 0; hasText {
			err.detail = string(host.Items[byte](from.list(at + 12)))
		}
	}
	return err
}

// streamErrorAt reads a `stream-error`. A stream that has ended gives io.EOF.
func streamErrorAt(from *result, at int) error {
	if isClosed := from.tag(at) != 0; isClosed {
		return io.EOF
	}

	streamError := from.handle(at + 4)
	defer dropError(streamError)

	var code result
	httpErrorCode(streamError, &code)
	if code.tag(0) == 0 {
		return &hostError{code: "connection-terminated"}
	}
	return errorAt(&code, 8)
}

func (e *hostError) Error() string {
	if e.detail == "" {
		return e.code
	}
	return e.code + ": " + e.detail
}

func (e *hostError) Timeout() bool { return strings.HasSuffix(e.code, "-timeout") }

func (e *hostError) Temporary() bool { return e.Timeout() }

// Unwrap returns the error that Go's own transport would give, because libraries use it to decide whether to retry.
func (e *hostError) Unwrap() error {
	switch e.code {
	case "connection-refused":
		return syscall.ECONNREFUSED
	case "connection-terminated":
		return syscall.ECONNRESET
	case "HTTP-response-incomplete":
		return io.ErrUnexpectedEOF
	}
	return nil
}
