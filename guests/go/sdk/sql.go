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

// RawParameter is a parameter of RawQuery.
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

// RawResult is the result of RawQuery.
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

// RawQuery runs a statement, with values in PostgreSQL's text format. It is for the package sqldriver; handlers use
// database/sql.
func RawQuery(statement string, parameters ...RawParameter) (*RawResult, error) {
	isValid := utf8.ValidString(statement)
	for _, parameter := range parameters {
		isValid = isValid && (parameter.Value == nil || utf8.ValidString(*parameter.Value))
	}
	if !isValid {
		const message = "the statement or one of its strings isn't UTF-8; pass other bytes as []byte"
		return nil, Errorf("%w", &SQLError{Code: codeInvalidCharacter, Message: message})
	}
	return query(statement, parameters)
}

// RawStatus is the status of the transaction. RawPerCall means that the host wraps each call in one transaction. The
// other values mean that the handler begins and commits transactions itself ("manual" transactions).
type RawStatus uint32

// The cases of `transaction-status` in handler.wit.
const (
	RawPerCall RawStatus = iota
	RawIdle
	RawOpen
	RawFailed
)

// RawTransactionStatus returns the status after the last statement. It is for the package sqldriver.
func RawTransactionStatus() RawStatus { return RawStatus(abiTransactionStatus()) }

// RawReportCommit tells the host that the program believes it has committed a change, although the call's transaction
// is still open. If the host then rolls the call back, it warns that changes were lost. It is for the package
// sqldriver.
func RawReportCommit() { abiReportCommit() }

var afterCall = func() error { return nil }

// AfterCall sets a function that runs whenever the handler has returned. Its error fails a call that would have
// succeeded. It is for the package sqldriver.
func AfterCall(function func() error) { afterCall = function }
