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

	"orders/pumphouse"
)

func init() {
	sql.Register("pumphouse", hostDriver{})
	pumphouse.AfterCall(current.finish)
}

type hostDriver struct{}

func (hostDriver) Open(string) (driver.Conn, error) { return new(conn), nil }

// conn is a connection as database/sql sees it. All conns share the call's one real connection, and its transaction.
type conn struct {
	// hasTx is set while a sql.Tx uses the connection. It stays set if the savepoint ends early, such as at the end of
	// the call.
	hasTx bool
}

func (c *conn) Close() error { return nil }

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
	if err := c.begin(options); err != nil {
		return nil, err
	}
	c.hasTx = true
	return c, nil
}

func (c *conn) begin(options driver.TxOptions) error {
	if isManual() {
		return manual.begin(c, options)
	}

	// We ignore options.ReadOnly. All connections share one transaction, so making it read-only would affect them all.
	if level := sql.IsolationLevel(options.Isolation); level > sql.LevelReadCommitted {
		return pumphouse.Errorf("a savepoint can't have the isolation level %v; use the default", level)
	}
	return current.begin(c)
}

func errAlreadyBegun() error {
	return pumphouse.Errorf("the connection is already in a transaction; use SAVEPOINT to nest one")
}

func (c *conn) Commit() error {
	defer func() { c.hasTx = false }()
	if isManual() {
		return manual.exec(c, "COMMIT")
	}
	return current.commit(c)
}

func (c *conn) Rollback() error {
	defer func() { c.hasTx = false }()
	if isManual() {
		return manual.exec(c, "ROLLBACK")
	}
	return current.rollback(c)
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

	if isManual() {
		return manual.run(s.conn, s.text, parameters)
	}
	if control := controlOf(s.text); control != nil {
		return new(pumphouse.RawResult), control(s.conn)
	}
	return current.run(s.conn, s.text, parameters)
}
