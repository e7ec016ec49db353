package net

import "time"

// The host chooses the sockets' options, so these functions do nothing. They succeed, because clients would otherwise
// give up the connection.

func setNoDelay(*netFD, bool) error                    { return nil }
func setKeepAliveIdle(*netFD, time.Duration) error     { return nil }
func setKeepAliveInterval(*netFD, time.Duration) error { return nil }
func setKeepAliveCount(*netFD, int) error              { return nil }
