// Runs a sequence of steps with database/sql. ../../README.md describes the input.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"strings"
)

type connection struct {
	db   *sql.DB
	conn *sql.Conn
	tx   *sql.Tx
}

var connections []*connection

func init() { allCases["run"] = run }

func (c *connection) take(text string) (value string, err error) {
	background, tx := context.Background(), c.tx
	exec, queryRow := c.conn.ExecContext, c.conn.QueryRowContext
	if tx != nil {
		exec, queryRow = tx.ExecContext, tx.QueryRowContext
	}

	switch {
	case strings.HasPrefix(text, "BEGIN"):
		c.tx, err = c.conn.BeginTx(background, &sql.TxOptions{ReadOnly: text == "BEGIN READ ONLY"})
	case text == "COMMIT" && tx != nil:
		c.tx, err = nil, tx.Commit()
	case text == "ROLLBACK" && tx != nil:
		c.tx, err = nil, tx.Rollback()
	case strings.HasPrefix(text, "SELECT") || strings.HasPrefix(text, "WITH"):
		err = queryRow(background, text).Scan(&value)
	default:
		_, err = exec(background, text)
	}
	return value, err
}

func (c *connection) close() {
	if c.tx != nil {
		_ = c.tx.Rollback()
	}
	_ = c.conn.Close()
	_ = c.db.Close()
}

func run(message Message) any {
	var input struct {
		URLs  []string
		Steps []struct {
			Connection int
			Text       string
		}
	}
	if err := json.Unmarshal(message.Input, &input); err != nil {
		panic(err)
	}

	// The connections stay open until the next sequence, so that a sequence can leave a transaction unfinished.
	for _, old := range connections {
		old.close()
	}
	connections = nil
	for _, url := range input.URLs {
		db := must(sql.Open(driverName, url))
		connections = append(connections, &connection{db: db, conn: must(db.Conn(context.Background()))})
	}

	var outcomes []string
	for _, step := range input.Steps {
		outcome, err := connections[step.Connection].take(step.Text)
		var refusal interface{ SQLState() string }
		if errors.As(err, &refusal) {
			outcome = "error " + refusal.SQLState()
		} else if err != nil {
			outcome = "error 25P02" // lib/pq's error for a commit after a failure has no code
		}
		outcomes = append(outcomes, outcome)
	}
	return strings.Join(outcomes, "|")
}
