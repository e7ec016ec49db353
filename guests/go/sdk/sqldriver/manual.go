//go:build go1.24

package sqldriver

import (
	"database/sql"
	"database/sql/driver"
	"sync"

	"orders/pumphouse"
)

// session runs real transactions, for `grants.database.transactions = "manual"`. All conns share the call's one
// connection to the server. So while one conn has a transaction, we refuse the statements of the others, which would
// otherwise become a part of that transaction.
type session struct {
	lock sync.Mutex
	// last is the conn that ran the latest statement. If a transaction is open, it belongs to this conn.
	last *conn
}

var manual session

func isManual() bool { return pumphouse.RawTransactionStatus() != pumphouse.RawPerCall }

func (s *session) run(c *conn, text string, parameters []pumphouse.RawParameter) (*pumphouse.RawResult, error) {
	s.lock.Lock()
	defer s.lock.Unlock()

	isOpen := pumphouse.RawTransactionStatus() != pumphouse.RawIdle
	// The real transaction ends with the call, but the program may keep its sql.Tx. Refuse that Tx's later statements,
	// or the server would commit them one by one.
	if c.hasTx && (!isOpen || s.last != c) {
		return nil, sql.ErrTxDone
	}
	if isOpen && s.last != c {
		return nil, pumphouse.Errorf("another SQL transaction is open, and a call can have only one at a time; " +
			"use its sql.Tx, or end it first")
	}
	s.last = c
	return pumphouse.RawQuery(text, parameters...)
}

func (s *session) exec(c *conn, text string) error {
	_, err := s.run(c, text, nil)
	return err
}

func (s *session) begin(c *conn, options driver.TxOptions) error {
	text := "BEGIN"
	// We needn't check the level, because the server refuses those that it doesn't have.
	if level := sql.IsolationLevel(options.Isolation); level != sql.LevelDefault {
		text += " ISOLATION LEVEL " + level.String()
	}
	if options.ReadOnly {
		text += " READ ONLY"
	}

	if s.isOwner(c) {
		return errAlreadyBegun()
	}
	return s.exec(c, text)
}

func (s *session) isOwner(c *conn) bool {
	s.lock.Lock()
	defer s.lock.Unlock()
	return s.last == c && pumphouse.RawTransactionStatus() != pumphouse.RawIdle
}
