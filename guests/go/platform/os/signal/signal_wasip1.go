package signal

import (
	"internal/host"
	"syscall"
)

// WASI has no signals. Go's goroutine that waits for them would spin, so the scheduler would never be idle, and no HTTP
// request would finish. This runs after the init function of signal_unix.go.
func init() {
	watchSignalLoop = nil
	host.SendSIGTERM = func() bool {
		process(syscall.SIGTERM)
		return handlers.ref[syscall.SIGTERM] > 0
	}
}
