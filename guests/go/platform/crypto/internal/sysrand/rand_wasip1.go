package sysrand

import "syscall"

// The host ends a call that asks for more random bytes at a time.
const maxRequestBytes = 64 << 10

func read(buffer []byte) error {
	for len(buffer) > 0 {
		count := min(len(buffer), maxRequestBytes)
		if err := syscall.RandomGet(buffer[:count]); err != nil {
			return err
		}
		buffer = buffer[count:]
	}
	return nil
}
