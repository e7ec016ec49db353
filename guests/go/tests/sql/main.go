// A handler that checks the driver for database/sql against a real database. The message's body names the check. The
// handler panics at the first unexpected result, and otherwise publishes "passed".
package main

import (
	"database/sql"
	"fmt"
	"os"
	"reflect"

	"orders/pumphouse"
	_ "orders/pumphouse/sqldriver"
)

var db = must(sql.Open("pumphouse", ""))

func init() {
	switch os.Getenv("SETUP") {
	case "sql":
		_, err := db.Exec("SELECT 1")
		panic(err)
	case "publish":
		panic(pumphouse.Publish("results", pumphouse.OutgoingMessage{}))
	}
	pumphouse.Handle(handle)
}

// main is never called.
func main() {}

func handle(message *pumphouse.Message) error {
	switch string(message.Body) {
	case "sql":
		checkValues()
		checkArrays()
		checkColumns()
		checkTransactions()
	case "open":
		must(insert(must(db.Begin()), "undone"))
	case "outside":
		tx := must(db.Begin())
		must(db.Exec("WITH new AS (INSERT INTO notes VALUES ('kept') RETURNING note) SELECT * FROM new"))
		expect(tx.Rollback(), nil)
	case "overlap":
		tx := must(db.Begin())
		must(insert(tx, "undone too"))
		must(insert(db, "undone"))
		_ = tx.Rollback()
	case "stale":
		if err := checkStaleTransaction(); err != nil {
			return err
		}
	case "manual":
		checkManualTransactions()
		return pumphouse.Errorf("on purpose")
	case "error", "error again":
		tx := must(db.Begin())
		must(insert(tx, "undone"))
		expect(tx.Commit(), nil)
		_, err := db.Exec("SELECT 1 / 0")
		return err
	}
	return pumphouse.Publish("results", pumphouse.OutgoingMessage{Body: []byte("passed")})
}

func must[T any](value T, err error) T {
	expect(err, nil)
	return value
}

func expect(actual, expected any) {
	if !reflect.DeepEqual(actual, expected) {
		panic(fmt.Sprintf("expected %#v, got %#v (%v)", expected, actual, actual))
	}
}
