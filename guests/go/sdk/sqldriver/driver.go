//go:build go1.24

// Package sqldriver connects database/sql to the handler's PostgreSQL database. It needs `grants.database`.
//
//	import _ "YOUR_MODULE/pumphouse/sqldriver"
//
//	var db, _ = sql.Open("pumphouse", "")
//
// All statements of a call are in one transaction. It is committed if the handler returns nil, and rolled back
// otherwise. A sql.Tx is a savepoint in it. With `grants.database.transactions = "manual"`, transactions are real
// instead. Errors of the server wrap a *pumphouse.SQLError.
package sqldriver

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"sync/atomic"

	"orders/pumphouse"
)

func init() { sql.Register("pumphouse", hostDriver{}) }

type hostDriver struct{}

var lastID atomic.Uint32

func (hostDriver) Open(address string) (driver.Conn, error) {
	raw := parseAddress(address)
	raw.ID = lastID.Add(1)
	return &conn{raw: raw}, nil
}

// conn is a connection as database/sql sees it.
type conn struct {
	raw pumphouse.RawConnection
	// hasTx is set while a sql.Tx uses the connection. It stays set if the transaction ends early, such as at the end
	// of the call.
	hasTx bool
}

func (c *conn) Close() error {
	if !c.raw.IsInTransaction() {
		return nil
	}
	return c.Rollback()
}

// Ping always succeeds, without asking the server. During a call, a ping is needless, because the host always has a
// connection. Programs and GORM also ping in init. There a real ping would make deploys fail, because the host checks a
// new version by running init without a connection.
func (c *conn) Ping(context.Context) error { return nil }

// CheckNamedValue accepts everything, because encode knows more types than database/sql.
func (c *conn) CheckNamedValue(value *driver.NamedValue) error {
	if value.Name != "" {
		return pumphouse.Errorf("parameters can't have names such as %q; use $1, $2 and so on", value.Name)
	}
	return nil
}

func (c *conn) Prepare(text string) (driver.Stmt, error) { return statement{c, text}, nil }

func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

func (c *conn) BeginTx(_ context.Context, options driver.TxOptions) (driver.Tx, error) {
	text := "BEGIN"
	// We needn't check the level, because the host refuses those that the server doesn't have.
	if level := sql.IsolationLevel(options.Isolation); level != sql.LevelDefault {
		text += " ISOLATION LEVEL " + level.String()
	}
	if options.ReadOnly {
		text += " READ ONLY"
	}

	if _, err := c.run(text); err != nil {
		return nil, err
	}
	c.hasTx = true
	return c, nil
}

func (c *conn) Commit() error {
	defer func() { c.hasTx = false }()
	result, err := c.run("COMMIT")
	if err == nil && result.Command == "ROLLBACK" {
		const message = "the transaction was rolled back, because one of its statements failed"
		return pumphouse.Errorf("%w", &pumphouse.SQLError{Code: "25P02", Message: message})
	}
	return err
}

func (c *conn) Rollback() error {
	defer func() { c.hasTx = false }()
	_, err := c.run("ROLLBACK")
	return err
}

func (c *conn) run(text string, parameters ...pumphouse.RawParameter) (*pumphouse.RawResult, error) {
	// A transaction ends with the call, but the program may keep its sql.Tx.
	if c.hasTx && !c.raw.IsInTransaction() {
		return nil, sql.ErrTxDone
	}
	return c.raw.Query(text, parameters...)
}

// statement has only the SQL text, because the host prepares statements itself.
type statement struct {
	conn *conn
	text string
}

func (s statement) Close() error { return nil }

func (s statement) NumInput() int { return -1 }

func (s statement) Exec(values []driver.Value) (driver.Result, error) {
	result, err := s.run(values)
	if err != nil {
		return nil, err
	}
	return driver.RowsAffected(result.RowCount), nil
}

func (s statement) Query(values []driver.Value) (driver.Rows, error) {
	result, err := s.run(values)
	if err != nil {
		return nil, err
	}
	return &rows{result.Columns, result.Rows}, nil
}

func (s statement) run(values []driver.Value) (*pumphouse.RawResult, error) {
	parameters := make([]pumphouse.RawParameter, len(values))
	for at, value := range values {
		var err error
		if parameters[at], err = encode(value); err != nil {
			return nil, pumphouse.Errorf("can't convert parameter $%d: %w", at+1, err)
		}
	}
	return s.conn.run(s.text, parameters...)
}
