//go:build go1.24

package sqldriver

import (
	"database/sql/driver"
	"io"
	"reflect"
	"strconv"

	"orders/pumphouse"
)

// rows holds a complete result in memory, so other statements can run while it is read.
type rows struct {
	columns []pumphouse.RawColumn
	unread  [][]*string
}

func (r *rows) Close() error { return nil }

func (r *rows) Columns() []string {
	names := make([]string, len(r.columns))
	for at, column := range r.columns {
		names[at] = column.Name
	}
	return names
}

func (r *rows) Next(values []driver.Value) (err error) {
	if len(r.unread) == 0 {
		return io.EOF
	}
	row := r.unread[0]
	r.unread = r.unread[1:]

	for at, text := range row {
		if text == nil {
			values[at] = nil
		} else if values[at], err = decode(r.columns[at].TypeOID, *text); err != nil {
			return pumphouse.Errorf("can't read column %q: %w", r.columns[at].Name, err)
		}
	}
	return nil
}

// ColumnTypeDatabaseTypeName returns the name of a column's type, such as INT4, or _INT4 for an array. For a type that
// isn't in `types`, it returns PostgreSQL's number for it (the OID).
func (r *rows) ColumnTypeDatabaseTypeName(at int) string {
	oid := r.columns[at].TypeOID
	for elementOID, known := range types {
		switch oid {
		case elementOID:
			return known.name
		case known.arrayOID:
			return "_" + known.name
		}
	}
	return strconv.FormatUint(uint64(oid), 10)
}

func (r *rows) ColumnTypeScanType(at int) reflect.Type {
	if known, isKnown := types[r.columns[at].TypeOID]; isKnown {
		return reflect.TypeOf(known.zero)
	}
	return reflect.TypeFor[string]()
}
