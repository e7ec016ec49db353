package runtime

// signal.Stop blocks until the state is sigReceiving. We don't start the goroutine that normally sets it (see
// os/signal/signal_wasip1.go), so we set it here.
func init() { sig.state.Store(sigReceiving) }
