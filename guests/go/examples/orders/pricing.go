package main

import (
	"fmt"

	"orders/pumphouse"
)

// price is an example that calls an HTTP service with a secret.
func price(quantity uint32) (int, error) {
	response, err := pumphouse.Fetch(pumphouse.Request{
		URL:     fmt.Sprintf("%s?quantity=%d", pumphouse.Setting("pricing_url"), quantity),
		Headers: map[string]string{"authorization": "Bearer " + pumphouse.Secret("pricing")},
	})
	if err != nil {
		return 0, err
	}
	pumphouse.Log(pumphouse.Info, "the pricing service answered")
	if response.Status != 200 {
		return 0, pumphouse.Errorf("the service answered with status %d", response.Status)
	}
	var price struct{ Cents int }
	err = response.JSON(&price)
	return price.Cents, err
}
