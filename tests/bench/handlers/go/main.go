package main

import "orders/pumphouse"

func init() { pumphouse.Handle(handle) }

// main is never called.
func main() {}

func handle(message *pumphouse.Message) error {
	var order struct {
		ID       string `json:"id"`
		Quantity int    `json:"quantity"`
	}
	if err := message.JSON(&order); err != nil {
		return err
	}
	if order.Quantity <= 0 {
		return pumphouse.Reject("order %s is empty", order.ID)
	}
	return nil
}
