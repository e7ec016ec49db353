// A handler that tests clients that need TCP. The message's body names the client to use. The clients for Redis, MySQL
// and MongoDB stay connected between messages.
package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"net/smtp"
	"os"
	"sync"

	_ "github.com/go-sql-driver/mysql"
	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"orders/pumphouse"
)

var jobs = map[string]func() error{
	"go-redis":            useRedis,
	"go-sql-driver/mysql": useMySQL,
	"net/smtp":            sendMail,
	"mongo-driver":        useMongoDB,
}

var (
	ctx         = context.Background()
	plainRedis  = redis.NewClient(&redis.Options{Addr: address("REDIS_PORT")})
	secureRedis = redis.NewClient(&redis.Options{Addr: address("REDIS_TLS_PORT"), TLSConfig: &tls.Config{}})
	mysqlDB     = must(sql.Open("mysql", "test:test@tcp("+address("MYSQL_PORT")+")/test?tls=true"))
	mongoDB     = must(mongo.Connect(options.Client().ApplyURI("mongodb://" + address("MONGODB_PORT"))))
)

func init() {
	pumphouse.Handle(func(message *pumphouse.Message) error { return jobs[string(message.Body)]() })
}

func main() {}

func address(setting string) string { return "localhost:" + os.Getenv(setting) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func expect[T comparable](actual, expected T) error {
	if actual != expected {
		return fmt.Errorf("expected %v, got %v", expected, actual)
	}
	return nil
}

func useRedis() error { return errors.Join(count(plainRedis), count(secureRedis)) }

func count(client *redis.Client) error {
	key := rand.Text()
	failures := make([]error, 3)
	var group sync.WaitGroup
	for at := range failures {
		group.Go(func() { failures[at] = client.Incr(ctx, key).Err() })
	}
	group.Wait()

	if err := errors.Join(failures...); err != nil {
		return err
	}
	return expect(must(client.Get(ctx, key).Int()), 3)
}

func useMySQL() error {
	var sum int
	if err := mysqlDB.QueryRow("SELECT 1 + ?", 2).Scan(&sum); err != nil {
		return err
	}
	return expect(sum, 3)
}

func sendMail() error {
	mail := []byte("Subject: Your order\r\n\r\nIt has shipped.\r\n")
	return smtp.SendMail(address("SMTP_PORT"), nil, "shop@example.com", []string{"ada@example.com"}, mail)
}

func useMongoDB() error {
	orders := mongoDB.Database("test").Collection("go_orders")
	inserted := must(orders.InsertOne(ctx, bson.M{"quantity": 2}))

	var found struct{ Quantity int }
	if err := orders.FindOne(ctx, bson.M{"_id": inserted.InsertedID}).Decode(&found); err != nil {
		return err
	}
	return expect(found.Quantity, 2)
}
