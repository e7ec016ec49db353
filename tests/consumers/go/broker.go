package main

import amqp "github.com/rabbitmq/amqp091-go"

func subscribe(queue string) <-chan amqp.Delivery {
	channel := must(must(amqp.Dial("amqp://localhost")).Channel())
	return must(channel.Consume(queue, "", false, false, false, false, nil))
}

func settle(delivery amqp.Delivery, err error) {
	if err == nil {
		delivery.Ack(false)
	} else {
		delivery.Reject(true)
	}
}
