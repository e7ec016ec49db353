package main

import (
	"fmt"
	"math/rand"
	"os"
	"time"

	"orders/pumphouse"
)

var prices map[string]int

var resumed, published = make(chan struct{}), make(chan error)

var tokenAtStart = os.Getenv("pricing")

// probe exercises the library for tests. The message's ID says how.
func probe(message *pumphouse.Message) error {
	switch message.ID {
	case "fail":
		return pumphouse.Errorf("%s", message.Body) // place: fail
	case "crash":
		prices["currency"] = 1 // place: crash
	case "goroutine":
		go func() { panic("boom") }() // place: goroutine
		time.Sleep(time.Minute)
	case "print":
		fmt.Println("one")
		fmt.Println("two")
		fmt.Print("thrée")
		os.Exit(1)
	case "random":
		return pumphouse.Reject("%d", rand.Int63())
	case "price":
		cents, err := price(2)
		if err != nil {
			return err
		}
		return pumphouse.Reject("%d", cents)
	case "post":
		response, err := pumphouse.Fetch(pumphouse.Request{URL: pumphouse.Setting("pricing_url"), Body: message.Body})
		if err != nil {
			return err
		}
		length, _ := response.Header("Content-Length")
		return pumphouse.Reject("%d %s", response.Status, length)
	case "file":
		_, err := os.Open("probe.go")
		return err
	case "variable":
		return pumphouse.Reject("%s %s", os.Getenv("pricing_url"), tokenAtStart)
	case "copy":
		return copyAsset()
	case "hold":
		pumphouse.Hold(2 * time.Second)
	case "publish":
		return publish(message)
	case "publish-later":
		go func() {
			<-resumed
			published <- pumphouse.Publish("orders", pumphouse.OutgoingMessage{})
		}()
	case "resume":
		close(resumed)
		return pumphouse.Reject("%v", <-published)
	case "json":
		return message.JSON(new(any))
	case "memory":
		message.Body = make([]byte, 1<<30)
	}
	return nil
}

func publish(message *pumphouse.Message) error {
	if err := pumphouse.Publish("audit", pumphouse.OutgoingMessage{}); err != nil {
		return err
	}
	return pumphouse.Publish("shipping", pumphouse.OutgoingMessage{
		Body:        message.Body,
		Headers:     []pumphouse.Header{{Name: "city", Value: "Zürich"}, {Name: "empty"}},
		ContentType: "text/plain",
		OrderingKey: "customer-7",
		Delay:       90 * time.Second,
	})
}

// copyAsset rejects with the text of a bundled file, after a detour through the temporary folder.
func copyAsset() error {
	text, err := os.ReadFile("/assets/greeting.txt")
	if err != nil {
		return err
	}

	copied := os.TempDir() + "/copy.txt"
	if err := os.WriteFile(copied, text, 0o600); err != nil {
		return err
	}
	if text, err = os.ReadFile(copied); err != nil {
		return err
	}
	return pumphouse.Reject("%s", text)
}
