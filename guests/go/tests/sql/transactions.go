package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"orders/pumphouse"
)

type executor interface {
	Exec(string, ...any) (sql.Result, error)
}

func insert(into executor, note string) (sql.Result, error) {
	return into.Exec("INSERT INTO notes VALUES ($1)", note)
}

func sqlState(err error) string {
	var found *pumphouse.SQLError
	expect(errors.As(err, &found), true)
	return found.SQLState()
}

// checkTransactions checks transactions that are really savepoints. Afterwards, the table `notes` must have only the
// rows "kept" and "kept too".
func checkTransactions() {
	outer := must(db.Begin())
	expect(must(must(insert(outer, "kept")).RowsAffected()), int64(1))

	// A failed statement ends only its own transaction. 23505 is a duplicate key, and 25P02 a failed transaction.
	inner := must(db.Begin())
	must(insert(inner, "undone"))
	_, err := insert(inner, "kept")
	expect(sqlState(err), "23505")
	expect(sqlState(inner.Commit()), "25P02")

	// The older transaction may end first. A ping outside of the open transaction doesn't disturb its rollback.
	inner = must(db.Begin())
	expect(outer.Commit(), nil)
	must(insert(inner, "undone"))
	expect(db.Ping(), nil)
	expect(inner.Rollback(), nil)

	for _, statement := range []string{
		"BEGIN", "INSERT INTO notes VALUES ('undone')", " rollback work; ",
		"start transaction", "INSERT INTO notes VALUES ('kept too')", "COMMIT;",
	} {
		must(db.Exec(statement))
	}

	_, err = db.BeginTx(context.Background(), &sql.TxOptions{Isolation: sql.LevelSerializable})
	expect(err != nil, true)

	for _, address := range []string{"postgres://?sslmode=require&app.name=a%20b", "user=u app.name='a b'"} {
		var name string
		expect(must(sql.Open("pumphouse", address)).QueryRow("SHOW app.name").Scan(&name), nil)
		expect(name, "a b")
	}
}

var stale *sql.Tx

// checkStaleTransaction checks that a sql.Tx can't be used after its call. The first call leaves one open, and defers
// the message. When the same instance gets the message again, only the row "kept" may be written.
func checkStaleTransaction() error {
	if stale == nil {
		stale = must(db.Begin())
		return pumphouse.DeferFor(0)
	}

	tx := must(db.Begin())
	must(insert(tx, "kept"))
	_, err := insert(stale, "undone")
	expect(err, sql.ErrTxDone)
	expect(stale.Rollback(), sql.ErrTxDone)
	return tx.Commit()
}

// checkManualTransactions checks real transactions. The rows "kept" and "kept too" must stay, even if the call fails.
func checkManualTransactions() {
	must(insert(db, "kept"))
	_, err := insert(db, "kept")
	expect(sqlState(err), "23505")

	tx := must(db.BeginTx(context.Background(), &sql.TxOptions{Isolation: sql.LevelRepeatableRead}))
	var level string
	expect(tx.QueryRow("SHOW transaction_isolation").Scan(&level), nil)
	expect(level, "repeatable read")
	must(insert(tx, "kept too"))
	_, err = insert(db, "joined")
	expect(strings.Contains(fmt.Sprint(err), "another connection has an open transaction"), true)
	expect(tx.Commit(), nil)

	tx = must(db.Begin())
	must(insert(tx, "undone"))
	_, err = insert(tx, "kept")
	expect(sqlState(err), "23505")
	expect(sqlState(tx.Commit()), "25P02")
}
