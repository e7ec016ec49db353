package host

// AskedDialer is the key that marks the context with which net/http runs a Transport's own dialer.
type AskedDialer struct{}
