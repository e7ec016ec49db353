package net

import "time"

// See sockopt_fake.go.

func setNoDelay(*netFD, bool) error                    { return nil }
func setKeepAliveIdle(*netFD, time.Duration) error     { return nil }
func setKeepAliveInterval(*netFD, time.Duration) error { return nil }
func setKeepAliveCount(*netFD, int) error              { return nil }
