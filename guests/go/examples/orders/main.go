// The example handler of guests/testing/vectors/README.md in Go.
package main

import (
	"strconv"
	"time"

	"orders/pumphouse"
)

func init() { pumphouse.Handle(handle) }

// main is never called.
func main() {}

type order struct {
	ID        *string `json:"id"`
	Quantity  *uint32 `json:"quantity"`
	Cancelled bool    `json:"cancelled"`
	// AvailableIn is the number of seconds until the goods are in stock.
	AvailableIn *uint32 `json:"available_in"`
}

func handle(message *pumphouse.Message) error {
	if message.Source == "probe" {
		return probe(message)
	}
	if hold, _ := message.Header("hold"); hold == "yes" {
		return pumphouse.Defer()
	}
	var order order
	if err := message.JSON(&order); err != nil {
		return err
	}
	switch {
	case order.ID == nil || order.Quantity == nil:
		return pumphouse.Unacceptable("the body isn't an order")
	case *order.Quantity == 0:
		return pumphouse.Unacceptable("order %s has quantity 0", *order.ID)
	case order.Cancelled:
		return pumphouse.Reject("order %s was cancelled", *order.ID)
	case gaveUp(message):
		return pumphouse.DeliveryError("order %s was tried %d times", *order.ID, message.DeliveryCount)
	case order.AvailableIn != nil:
		return pumphouse.DeferFor(time.Duration(*order.AvailableIn) * time.Second)
	}
	return nil
}

func gaveUp(message *pumphouse.Message) bool {
	limit, _ := message.Header("give-up-after")
	deliveries, err := strconv.ParseUint(limit, 10, 32)
	return err == nil && uint64(message.DeliveryCount) >= deliveries
}
