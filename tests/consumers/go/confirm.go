package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/smtp"
	"net/url"
	"os"

	"github.com/redis/go-redis/v9"
)

var (
	counts     = redis.NewClient(must(redis.ParseURL(os.Getenv("REDIS_URL"))))
	mailServer = must(url.Parse(os.Getenv("SMTP_URL")))
)

func confirm(body []byte) error {
	var order struct{ Customer, Email string }
	if err := json.Unmarshal(body, &order); err != nil {
		return err
	}
	count, err := counts.Incr(context.Background(), "orders:"+order.Customer).Result()
	if err != nil {
		return err
	}
	mail := fmt.Appendf(nil, "Subject: Order %d\r\n\r\n", count)
	return smtp.SendMail(mailServer.Host, nil, "shop@example.com", []string{order.Email}, mail)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
