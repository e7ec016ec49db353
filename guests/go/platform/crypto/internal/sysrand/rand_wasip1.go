package sysrand

import "syscall"

// maxRequestBytes is the most random bytes that we request at a time. The host fails a call that asks for more.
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
