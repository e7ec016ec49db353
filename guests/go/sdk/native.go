//go:build go1.24 && !wasip1

package pumphouse

import (
	"fmt"
	"os"
	"time"
)

// This file replaces the host when `go test` runs a handler natively, outside of WebAssembly.

func valueAdvice(name string) string { return "; in tests, set the environment variable " + name }

func finishGoroutines(bool) error { return nil }

// Log writes a line to standard error during tests.
func Log(level Level, text string) { fmt.Fprintf(os.Stderr, "%d: %s\n", level, text) }

// LookupSetting returns an environment variable during tests.
func LookupSetting(name string) (string, bool) { return os.LookupEnv(name) }

// LookupSecret returns an environment variable during tests.
func LookupSecret(name string) (string, bool) { return os.LookupEnv(name) }

// HoldsForTest records the calls of Hold during tests.
var HoldsForTest []time.Duration

func hold(duration time.Duration) { HoldsForTest = append(HoldsForTest, duration) }

// FetchForTest answers the requests of Fetch during tests.
var FetchForTest func(Request) (*Response, error)

func fetch(request Request) (*Response, error) {
	if FetchForTest == nil {
		return nil, Errorf("tests don't send requests; set pumphouse.FetchForTest")
	}
	return FetchForTest(request)
}

// PublishedForTest records the messages of Publish by their destination during tests.
var PublishedForTest = map[string][]OutgoingMessage{}

func publish(destination string, message OutgoingMessage) error {
	PublishedForTest[destination] = append(PublishedForTest[destination], message)
	return nil
}

func (*RawConnection) query(string, []RawParameter) (*RawResult, error) {
	return nil, Errorf("tests have no database; give your code a *sql.DB of another driver")
}

func abiConnectionStatus(uint32) uint32 { return 1 }
