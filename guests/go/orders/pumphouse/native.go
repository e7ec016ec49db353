//go:build !wasip1

package pumphouse

import (
	"fmt"
	"os"
)

// Log writes a line to standard error during tests.
func Log(level Level, text string) { fmt.Fprintf(os.Stderr, "%d: %s\n", level, text) }

// Config returns an environment variable during tests.
func Config(name string) (string, bool) { return os.LookupEnv(name) }

// Secret returns an environment variable during tests.
func Secret(name string) (string, bool) { return os.LookupEnv(name) }
