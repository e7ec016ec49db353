package main

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"time"

	"orders/pumphouse/sqldriver"
)

// same checks that a Go value matches an SQL literal in both directions: sent as a parameter, and read from a result.
func same[T any](value T, sqlType, literal string) {
	var read T
	roundTrip(value, &read, sqlType, literal)
	expect(read, value)
}

func sameArray[T any](value []T, sqlType, literal string) {
	var read []T
	roundTrip(value, sqldriver.Array(&read), sqlType, literal)
	expect(read, value)
}

func roundTrip(value, target any, sqlType, literal string) {
	var sent, expected sql.NullString
	statement := fmt.Sprintf("SELECT (%[1]s)::%[2]s, (%[1]s)::%[2]s::text, $1::%[2]s::text", literal, sqlType)
	expect(db.QueryRow(statement, value).Scan(target, &expected, &sent), nil)
	expect(sent, expected)
}

func pointer[T any](value T) *T { return &value }

func checkValues() {
	same(true, "boolean", "true")
	same(int16(math.MinInt16), "smallint", "-32768")
	same(int64(math.MinInt64), "bigint", "-9223372036854775808")
	same(uint64(math.MaxUint64), "numeric", "18446744073709551615")
	same(float32(math.MaxFloat32), "real", "3.4028235e38")
	same(math.SmallestNonzeroFloat64, "float8", "5e-324")
	same(math.Inf(1), "float8", "'Infinity'")

	same((*int)(nil), "integer", "NULL")
	same(sql.NullInt64{Int64: 7, Valid: true}, "integer", "7")
	same([]byte(nil), "bytea", "NULL")
	same([]byte{}, "bytea", "''")
	same([]byte{0, '\\', 0xff}, "bytea", `'\x005cff'`)
	same([]byte(`\x00 é`), "text", `'\x00 é'`)
	same([]byte(`{"a": "\""}`), "jsonb", `'{"a":"\""}'`)
	same(json.RawMessage(`{"a": [1, null, "\"é"]}`), "jsonb", `'{"a":[1,null,"\"é"]}'`)

	for _, text := range [][2]string{
		{"", "text"},
		{"NULL", "text"},
		{" \"\\\n$1 漢🦀", "text"},
		{"12345678901234567890.123456789012345678900", "numeric"},
		{"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "uuid"},
		{"-infinity", "timestamptz"},
	} {
		same(text[0], text[1], "'"+text[0]+"'")
	}

	same(time.Date(2024, 2, 29, 23, 59, 59, 999_999_000, time.UTC), "timestamptz", "'2024-03-01 01:59:59.999999+02'")
	same(time.Date(294276, 12, 31, 1, 2, 3, 0, time.UTC), "timestamp", "'294276-12-31 01:02:03'")
	same(time.Date(-43, 3, 15, 0, 0, 0, 0, time.UTC), "date", "'0044-03-15 BC'")
	same(time.Time{}, "timestamptz", "'0001-01-01 00:00:00+00'")
	inKathmandu := time.Date(2026, 1, 1, 5, 45, 0, 0, time.FixedZone("", 345*60))
	roundTrip(inKathmandu, new(time.Time), "timestamptz", "'2026-01-01 00:00:00+00'")

	expect(sqlState(db.QueryRow("SELECT $1", "\xff").Err()), "22021")
}

func checkArrays() {
	sameArray(
		[][]*string{{nil, pointer("NULL"), pointer("")}, {pointer(`"a\`), pointer("{b,é}"), pointer(" c'")}},
		"text[]", `ARRAY[[NULL, 'NULL', ''], ['"a\', '{b,é}', ' c''']]`,
	)
	sameArray([]int(nil), "integer[]", "NULL")
	sameArray([]int{}, "integer[]", "'{}'")
	sameArray([]int64{math.MaxInt64, -1}, "bigint[]", "ARRAY[9223372036854775807, -1]")
	sameArray([]float64{0.1, math.Inf(-1)}, "float8[]", "'{0.1,-Infinity}'")
	sameArray([]bool{true, false}, "boolean[]", "ARRAY[true, false]")
	sameArray([][]byte{{0, 0xff}, nil}, "bytea[]", `ARRAY['\x00ff', NULL]`)
	sameArray([]json.RawMessage{[]byte(`{"a": "\""}`)}, "jsonb[]", `ARRAY['{"a":"\""}']`)
	sameArray([]sql.NullString{{}, {String: "a", Valid: true}}, "text[]", "ARRAY[NULL, 'a']")
	sameArray([]time.Time{time.Unix(1, 0).UTC()}, "timestamptz[]", "ARRAY[to_timestamp(1)]")

	var numbers []int8
	scan := func(array string) error {
		return db.QueryRow("SELECT $1::int[]", array).Scan(sqldriver.Array(&numbers))
	}
	expect(scan("[0:1]={7,8}"), nil)
	expect(numbers, []int8{7, 8})
	expect(scan("{NULL}") != nil && scan("{128}") != nil, true)
}

func checkColumns() {
	rows := must(db.Query("SELECT now() AS at, ARRAY[n] FROM generate_series(1, 20000) AS n"))
	defer rows.Close()

	columns := must(rows.ColumnTypes())
	expect(columns[0].Name()+" "+columns[0].DatabaseTypeName()+" "+columns[1].DatabaseTypeName(), "at TIMESTAMPTZ _INT4")
	expect(columns[0].ScanType(), reflect.TypeFor[time.Time]())

	// Read enough data to cause a garbage collection before the next statement. The unread rows must survive it.
	must(db.Exec("SELECT repeat('x', 1000) FROM generate_series(1, 3000)"))
	must(db.Exec("SELECT"))
	count := 0
	for rows.Next() {
		count++
		var numbers []int
		expect(rows.Scan(new(any), sqldriver.Array(&numbers)), nil)
		expect(numbers, []int{count})
	}
	expect(count, 20000)
}
