package os

import "sync"

// hostname returns a random name for each instance. As in containers, all instances have the same process id, so only
// the host name can tell them apart. Go's own version of this file would give them all the same name.
var hostname = sync.OnceValues(func() (string, error) {
	name := []byte("pumphouse-")
	for range 12 {
		name = append(name, "0123456789abcdef"[runtime_rand()%16])
	}
	return string(name), nil
})
