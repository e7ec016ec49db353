// Lets the library that the message names do its job.
package main

import "orders/pumphouse"

var jobs = map[string]func() error{"net/http": callHttpbin, "aws-sdk-go-v2": storeObject}

func init() {
	pumphouse.Handle(func(message *pumphouse.Message) error { return jobs[string(message.Body)]() })
}

func main() {}
