//go:build go1.24

package sqldriver

import (
	"database/sql"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"

	"orders/pumphouse"
)

// transaction is the one real transaction that the host opens for each call, and commits on ack. Every transaction that
// the program begins, on any conn, becomes a savepoint in it.
type transaction struct {
	lock sync.Mutex
	// open has the oldest savepoint first.
	open    []savepoint
	created int
	// failure is the first error of a rollback. It fails the call, so that nothing is committed.
	failure error
}

type savepoint struct {
	name  string
	owner *conn
	// hasChanges says that the savepoint's owner has changed data.
	hasChanges bool
	// hasOtherChanges says that a rollback would also undo what another connection did.
	hasOtherChanges bool
}

var current transaction

// finish runs after each call, and returns an error if the call must not be committed. It forgets the savepoints, so
// that a sql.Tx that outlives the call can't affect the next message.
func (t *transaction) finish() error {
	t.lock.Lock()
	defer t.lock.Unlock()

	err := t.failure
	if err == nil && len(t.open) > 0 {
		err = errors.New("the handler returned with an open SQL transaction; call its Commit or Rollback")
	}
	t.open, t.created, t.failure = nil, 0, nil
	return err
}

func (t *transaction) find(owner *conn) int {
	return slices.IndexFunc(t.open, func(it savepoint) bool { return it.owner == owner })
}

func (t *transaction) run(c *conn, text string, parameters []pumphouse.RawParameter) (*pumphouse.RawResult, error) {
	t.lock.Lock()
	defer t.lock.Unlock()
	if c.hasTx && t.find(c) < 0 {
		return nil, sql.ErrTxDone
	}

	result, err := pumphouse.RawQuery(text, parameters...)
	if err == nil && result.Command != "SELECT" && result.Command != "SHOW" {
		for at := range t.open {
			if t.open[at].owner != c {
				t.open[at].hasOtherChanges = true
			} else {
				t.open[at].hasChanges = true
			}
		}
		// The program ran this statement without beginning a transaction, so it believes that the change is committed.
		// In fact the host commits only on ack. Tell the host, so that it warns if it rolls the call back.
		if t.find(c) < 0 {
			pumphouse.RawReportCommit()
		}
	}
	return result, err
}

func (t *transaction) begin(c *conn) error {
	t.lock.Lock()
	defer t.lock.Unlock()
	if c.hasTx || t.find(c) >= 0 {
		return errAlreadyBegun()
	}

	t.created++
	name := "pumphouse_sdk_" + strconv.Itoa(t.created)
	if _, err := pumphouse.RawQuery("SAVEPOINT " + name); err != nil {
		return err
	}
	t.open = append(t.open, savepoint{name: name, owner: c})
	return nil
}

func (t *transaction) commit(c *conn) error {
	t.lock.Lock()
	defer t.lock.Unlock()
	at := t.find(c)
	if at < 0 {
		return sql.ErrTxDone
	}

	// Release only the newest savepoint. Releasing an older one would release the newer ones too. So an older one stays
	// on the server, which does no harm.
	if at == len(t.open)-1 {
		if _, err := pumphouse.RawQuery("RELEASE SAVEPOINT " + t.open[at].name); err != nil {
			return errors.Join(err, t.undo(at))
		}
	}
	if t.open[at].hasChanges {
		pumphouse.RawReportCommit()
	}
	t.open = slices.Delete(t.open, at, at+1)
	return nil
}

func (t *transaction) rollback(c *conn) error {
	t.lock.Lock()
	defer t.lock.Unlock()
	at := t.find(c)
	if at < 0 {
		return sql.ErrTxDone
	}
	return t.undo(at)
}

// undo rolls back to a savepoint, which ends the newer ones too. Few callers check a rollback's error, so any error
// here also fails the call.
func (t *transaction) undo(at int) error {
	savepoint := t.open[at]
	t.open = t.open[:at]

	_, err := pumphouse.RawQuery("ROLLBACK TO SAVEPOINT " + savepoint.name)
	if err == nil {
		_, err = pumphouse.RawQuery("RELEASE SAVEPOINT " + savepoint.name)
	}
	if err == nil && savepoint.hasOtherChanges {
		err = pumphouse.Errorf("the rollback also undid changes outside of its sql.Tx; make them before or after it")
	}
	if t.failure == nil {
		t.failure = err
	}
	return err
}

const maxControlLength = 40

// controlOf returns the savepoint operation that replaces a plain BEGIN, COMMIT or ROLLBACK, or nil for other
// statements. Forms with options, such as BEGIN READ ONLY, go to the host, which refuses them.
func controlOf(text string) func(*conn) error {
	if text = strings.Trim(text, "; \t\r\n"); len(text) > maxControlLength {
		return nil
	}

	words := strings.Fields(strings.ToUpper(text))
	if len(words) == 2 && (words[1] == "TRANSACTION" || words[1] == "WORK") {
		words = words[:1]
	}
	switch strings.Join(words, " ") {
	case "BEGIN", "START":
		return current.begin
	case "COMMIT", "END":
		return current.commit
	case "ROLLBACK", "ABORT":
		return current.rollback
	}
	return nil
}
