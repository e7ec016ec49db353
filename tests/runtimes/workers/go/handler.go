//go:build wasip1

// Runs the test cases as a Pumphouse handler, and publishes each result. worker.go runs the same cases in an ordinary
// program, and the test compares the two.
package main

import (
	"encoding/json"

	"cases/pumphouse"
)

func init() { pumphouse.Handle(handle) }

// main is never called.
func main() {}

func handle(message *pumphouse.Message) error {
	var report struct {
		Message
		Result string `json:"result"`
	}
	if err := message.JSON(&report.Message); err != nil {
		return err
	}

	report.Result = runCase(report.Message)
	return pumphouse.Publish("results", pumphouse.OutgoingMessage{Body: must(json.Marshal(report))})
}
