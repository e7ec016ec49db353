// A consumer as it is before docs/guides/consumers.md changes it.
package main

func main() {
	for delivery := range subscribe("orders") {
		settle(delivery, confirm(delivery.Body))
	}
}
