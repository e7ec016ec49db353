// A handler that tests drivers for PostgreSQL. The message's body names the driver to use. It is separate from the
// project sockets-go, because compiling both as one component would exceed the host's memory limit for compiling.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/lib/pq"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"

	"orders/pumphouse"
	_ "orders/pumphouse/sqldriver"
)

var (
	ctx         = context.Background()
	postgresURL = os.Getenv("POSTGRES_URL")

	pqDB    = must(sql.Open("postgres", postgresURL))
	pgxPool = must(pgxpool.New(ctx, postgresURL))

	gormOverTCP = must(gorm.Open(postgres.Open(postgresURL)))
	gormInCall  = must(gorm.Open(postgres.New(postgres.Config{DriverName: "pumphouse"})))
)

var jobs = map[string]func() error{
	"lib/pq": usePQ,
	"pgx":    usePgx,
	"GORM":   useGORM,
}

func init() {
	pumphouse.Handle(func(message *pumphouse.Message) error { return jobs[string(message.Body)]() })
}

func main() {}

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

func usePQ() error {
	return errors.Join(expectSum(pqDB.QueryRow("SELECT 1 + $1", 2)), expectAdvice("postgres"))
}

func usePgx() error {
	return errors.Join(expectSum(pgxPool.QueryRow(ctx, "SELECT 1 + $1", 2)), expectAdvice("pgx"))
}

func expectSum(row interface{ Scan(...any) error }) error {
	var sum int
	if err := row.Scan(&sum); err != nil {
		return err
	}
	return expect(sum, 3)
}

// expectAdvice connects to a server that the handler may not reach, and checks the advice in the error.
func expectAdvice(driver string) error {
	db := must(sql.Open(driver, "postgres://test@db.example.com:6543/test"))
	defer db.Close()

	text := fmt.Sprint(db.Ping())
	if !strings.Contains(text, "`grants.database`") || !strings.Contains(text, "repeat with a retry") {
		return fmt.Errorf("the error doesn't explain both ways: %s", text)
	}
	return nil
}

type order struct {
	gorm.Model
	Quantity int
}

func useGORM() error {
	return errors.Join(storeOrder(gormOverTCP, "orders_over_tcp"), storeOrder(gormInCall, "orders_in_call"))
}

func storeOrder(db *gorm.DB, table string) error {
	if err := db.Table(table).AutoMigrate(&order{}); err != nil {
		return err
	}
	created := order{Quantity: 2}
	if err := db.Table(table).Create(&created).Error; err != nil {
		return err
	}

	var found order
	if err := db.Table(table).First(&found, created.ID).Error; err != nil {
		return err
	}
	return expect(found.Quantity, 2)
}
