// On WASI, Go's local time is always UTC. This file replaces that with the variable TZ, as on Linux.

package time

import (
	"internal/stringslite"
	"syscall"

	// The sandbox has no files for time zones. A program can't be left to import them, because TZ is set after the
	// build, and because another package may use the local time before that import is initialized.
	_ "time/tzdata"
)

var platformZoneSources []string

func initLocal() {
	name, isSet := syscall.Getenv("TZ")
	if !isSet {
		localLoc.name = "Local"
	} else if zone, err := loadLocation(stringslite.TrimPrefix(name, ":"), nil); err == nil {
		localLoc = *zone
	} else {
		localLoc.name = "UTC"
	}
}
