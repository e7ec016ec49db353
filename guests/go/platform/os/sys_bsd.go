package os

import "sync"

// As in containers, all instances have the same process id, and their names tell them apart. Go's own version of this
// file returns the same name in all.
var hostname = sync.OnceValues(func() (string, error) {
	name := []byte("pumphouse-")
	for range 12 {
		name = append(name, "0123456789abcdef"[runtime_rand()%16])
	}
	return string(name), nil
})
