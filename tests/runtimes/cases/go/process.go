// The identity of the process.
package main

import (
	"fmt"
	"os"
)

func init() {
	// The second case runs after the first, and must not get the same owner.
	register("process", Cases{
		"lockOwnerOfFirstWorker":  registerLockOwner,
		"lockOwnerOfSecondWorker": registerLockOwner,
	})
}

func registerLockOwner(Message) any {
	owner := fmt.Sprintf("%s:%d", must(os.Hostname()), os.Getpid())
	return post(serverURL("/owners"), owner)
}
