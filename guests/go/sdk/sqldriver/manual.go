//go:build go1.24

package sqldriver

import (
	"database/sql"
	"database/sql/driver"
	"sync"

	"orders/pumphouse"
)

// session runs real transactions, for `grants.database.transactions = "manual"`. All connections share the call's one
// connection to the server. So while one has a transaction, the statements of the others fail: they would become a part
// of it.
type session struct {
	lock sync.Mutex
	// last has run the last statement. If a transaction is open, it has begun that.
	last *conn
}

var manual session

func isManual() bool { return pumphouse.RawTransactionStatus() != pumphouse.RawPerCall }

func (s *session) run(c *conn, text string, parameters []pumphouse.RawParameter) (*pumphouse.RawResult, error) {
	s.lock.Lock()
	defer s.lock.Unlock()

	isOpen := pumphouse.RawTransactionStatus() != pumphouse.RawIdle
	// A sql.Tx can outlive its call. Its statements must not be committed one by one then.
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
	// The server refuses the levels that it doesn't have.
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
