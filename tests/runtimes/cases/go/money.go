// Amounts and rounding.
package main

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"strings"
)

func init() {
	register("money", Cases{
		"roundsToCents":            roundsToCents,
		"addsTaxExactly":           addsTaxExactly,
		"computesLoanPayment":      computesLoanPayment,
		"parsesJSONAmountsExactly": parsesJSONAmountsExactly,
	})
}

func roundsToCents(Message) any {
	amount := 2.125
	return []any{math.Round(amount*100) / 100, math.RoundToEven(amount*100) / 100, fmt.Sprintf("%.2f", amount)}
}

func addsTaxExactly(Message) any {
	net := big.NewRat(123456789012345678, 100)
	return new(big.Rat).Mul(net, big.NewRat(119, 100)).FloatString(2)
}

func computesLoanPayment(Message) any {
	rate := 0.049 / 12
	return fmt.Sprintf("%.2f", 250_000*rate/(1-math.Pow(1+rate, -360)))
}

func parsesJSONAmountsExactly(Message) any {
	decoder := json.NewDecoder(strings.NewReader(`{"id": 9007199254740993, "amount": 19.90}`))
	decoder.UseNumber()

	var payment map[string]any
	check(decoder.Decode(&payment))
	return payment
}
