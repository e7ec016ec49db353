//go:build !wasip1

// Runs the cases in an ordinary program. Each line of the input is a message. With `--list`, it only prints the
// cases' names.
package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
)

func answer(value any) {
	fmt.Printf("\nanswer: %s\n", must(json.Marshal(value)))
}

func main() {
	if slices.Contains(os.Args, "--list") {
		answer(slices.Sorted(maps.Keys(allCases)))
		return
	}

	var message Message
	for input := json.NewDecoder(os.Stdin); input.Decode(&message) == nil; {
		answer(runCase(message))
	}
}
