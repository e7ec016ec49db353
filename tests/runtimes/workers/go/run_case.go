// Finds and runs a project's test cases, both for the Pumphouse handler and for the ordinary program.
package main

import (
	"encoding/json"
	"fmt"
)

// Message is what a case gets. tests/runtimes/README.md describes the fields.
type Message struct {
	Case    string `json:"case"`
	Number  int    `json:"number"`
	Effects string `json:"effects"`
	// Input is set only in the comparison of transactions.
	Input json.RawMessage `json:"input,omitempty"`
}

// Cases maps the names of cases to their functions. A case panics if something fails unexpectedly.
type Cases map[string]func(Message) any

var allCases = Cases{}

// register adds the cases of a topic, with names such as `money.roundsToCents`.
func register(topic string, cases Cases) {
	for name, run := range cases {
		allCases[topic+"."+name] = run
	}
}

// runCase returns the case's result as text.
func runCase(message Message) string {
	return fmt.Sprintf("%#v", allCases[message.Case](message))
}

// must returns the value, unless there is an error.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
