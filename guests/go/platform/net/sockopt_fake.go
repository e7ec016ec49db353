package net

// The host chooses the sockets' options. Setting one succeeds, because clients would otherwise give up the connection.

func setReadBuffer(*netFD, int) error  { return nil }
func setWriteBuffer(*netFD, int) error { return nil }
func setKeepAlive(*netFD, bool) error  { return nil }
func setLinger(*netFD, int) error      { return nil }
