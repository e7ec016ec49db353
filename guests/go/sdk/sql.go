//go:build go1.24

package pumphouse

import (
	"fmt"
	"unicode/utf8"
)

// SQLError says why a statement failed. Find it with errors.As. The fields are those of PostgreSQL's errors.
type SQLError struct {
	// Code is the SQLSTATE, such as 23505.
	Code    string
	Message string
	// Detail often contains values of a row, so Error leaves it out.
	Detail string
	Hint   string
	// Constraint is the name of the violated constraint.
	Constraint string
}

// Error returns the message, the code and the hint.
func (e *SQLError) Error() string {
	if e.Hint == "" {
		return fmt.Sprintf("%s (SQLSTATE %s)", e.Message, e.Code)
	}
	return fmt.Sprintf("%s (SQLSTATE %s); %s", e.Message, e.Code, e.Hint)
}

// SQLState returns the code. Libraries look for this method, because other drivers have it.
func (e *SQLError) SQLState() string { return e.Code }

// RawParameter is a parameter of RawConnection.Query.
type RawParameter struct {
	// TypeOID is 0 if the server infers the type.
	TypeOID uint32
	// Value is nil for NULL.
	Value *string
}

// RawColumn is a column of a RawResult.
type RawColumn struct {
	Name    string
	TypeOID uint32
}

// RawResult is the result of RawConnection.Query.
type RawResult struct {
	Columns []RawColumn
	// Rows have one value for each column, which is nil for NULL.
	Rows [][]*string
	// Command is the kind of statement, such as SELECT or UPDATE.
	Command string
	// RowCount is the number of rows that the statement returned or changed.
	RowCount int64
}

const codeInvalidCharacter = "22021"

// RawConnection has its own transaction and settings, although a call has only one connection to the server. It is for
// the package sqldriver; handlers use database/sql.
type RawConnection struct {
	// ID must be unique in the program.
	ID uint32
	// Server and Database are the names that the program has given, if any.
	Server, Database string
	// Options are its default settings, in the form of libpq's `options`.
	Options  string
	settings string
}

// Query runs any statement, including BEGIN and COMMIT. Values are in PostgreSQL's text format.
func (c *RawConnection) Query(statement string, parameters ...RawParameter) (*RawResult, error) {
	isValid := utf8.ValidString(statement)
	for _, parameter := range parameters {
		isValid = isValid && (parameter.Value == nil || utf8.ValidString(*parameter.Value))
	}
	if !isValid {
		const message = "the statement or one of its strings isn't UTF-8; pass other bytes as []byte"
		return nil, Errorf("%w", &SQLError{Code: codeInvalidCharacter, Message: message})
	}
	return c.query(statement, parameters)
}

// IsInTransaction returns whether the connection has begun a transaction in this call, and hasn't ended it.
func (c *RawConnection) IsInTransaction() bool {
	const idle = 1 // the case of `transaction-status` in handler.wit
	return abiConnectionStatus(c.ID) != idle
}
