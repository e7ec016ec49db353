package signal

import (
	"internal/host"
	"syscall"
)

// WASI has no signals. Go's goroutine that waits for them would spin, so the scheduler would never be idle. We poll the
// host for responses only when the scheduler is idle, so no HTTP request would finish. Therefore we disable that
// goroutine, and deliver SIGTERM directly. This runs after the init function of signal_unix.go, which sets
// watchSignalLoop.
func init() {
	watchSignalLoop = nil
	host.SendSIGTERM = func() { process(syscall.SIGTERM) }
	host.ListensForSIGTERM = func() bool { return handlers.ref[syscall.SIGTERM] > 0 }
}
