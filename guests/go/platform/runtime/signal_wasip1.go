package runtime

// signal.Stop waits for this state. The goroutine that would set it isn't started; see os/signal/signal_wasip1.go.
func init() { sig.state.Store(sigReceiving) }
