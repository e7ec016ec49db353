// `pumphouse build` adds this program to the module of a Cloud Run function, and replaces the words in capitals. The
// project's go.mod decides the version of Go, which may be old, so this file uses no recent features.
package main

import (
	"0pumphouse/google"
	sdk "0pumphouse/sdk"

	IMPORT_NAME "IMPORT_PATH"
)

func init() {
	function := google.Load(EXPORTED)
	sdk.Handle(func(*sdk.Message) error { return function.Invoke() })
}

// main is never called.
func main() {}
