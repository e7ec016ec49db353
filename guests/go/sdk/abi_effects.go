//go:build go1.24 && wasip1

package pumphouse

import (
	"runtime"
	"slices"
	"time"
	"unsafe"
)

// This file calls the host's interfaces `publisher` and `session`. As in abi.go, the types named abi… have the memory
// layout that the canonical ABI of WebAssembly components defines.

// arguments holds the strings that we pass to one host function, so that the garbage collector doesn't free them.
// Unlike textOf, it doesn't shorten them.
type arguments [][]byte

func (a *arguments) text(text string) abiText {
	block := []byte(text)
	*a = append(*a, block)
	return abiText{uint32(uintptr(unsafe.Pointer(unsafe.SliceData(block)))), uint32(len(block))}
}

type abiList[T any] struct{ data, len uint32 }

func (l abiList[T]) items() []T {
	if l.len == 0 {
		return nil
	}
	return unsafe.Slice((*T)(pointer(l.data)), l.len)
}

//go:wasmimport pumphouse:handler/publisher@1.0.0 publish
func abiPublish(destination, destinationLen uint32, body unsafe.Pointer, bodyLen uint32,
	headers unsafe.Pointer, headerCount uint32, hasType bool, contentType, contentTypeLen uint32,
	hasKey bool, key, keyLen uint32, hasDelay bool, delay uint64, to unsafe.Pointer)

//go:wasmimport pumphouse:batch/batch-publisher@1.0.0 publish
func abiPublishInBatch(cause, destination, destinationLen uint32, body unsafe.Pointer, bodyLen uint32,
	headers unsafe.Pointer, headerCount uint32, hasType bool, contentType, contentTypeLen uint32,
	hasKey bool, key, keyLen uint32, hasDelay bool, delay uint64, to unsafe.Pointer)

func publish(destination string, message OutgoingMessage) error {
	if err := checkOwner("publish"); err != nil {
		return err
	}
	release()
	arguments := new(arguments)
	defer runtime.KeepAlive(arguments)

	headers := make([]abiHeader, len(message.Headers))
	for at, header := range message.Headers {
		headers[at] = abiHeader{arguments.text(header.Name), arguments.text(header.Value)}
	}
	name := arguments.text(destination)
	contentType, key := arguments.text(message.ContentType), arguments.text(message.OrderingKey)
	// Rounds up, so that a message never arrives too early.
	delay := (uint64(max(message.Delay, 0)) + uint64(time.Millisecond) - 1) / uint64(time.Millisecond)

	failure := new(abiOptionalText)
	body, bodyLen := unsafe.Pointer(unsafe.SliceData(message.Body)), uint32(len(message.Body))
	headerData, headerCount := unsafe.Pointer(unsafe.SliceData(headers)), uint32(len(headers))
	if message.CausedBy == nil {
		abiPublish(name.data, name.len, body, bodyLen, headerData, headerCount,
			contentType.len > 0, contentType.data, contentType.len,
			key.len > 0, key.data, key.len, delay > 0, delay, unsafe.Pointer(failure))
	} else if cause := slices.Index(currentBatch, message.CausedBy); cause >= 0 {
		abiPublishInBatch(uint32(cause), name.data, name.len, body, bodyLen, headerData, headerCount,
			contentType.len > 0, contentType.data, contentType.len,
			key.len > 0, key.data, key.len, delay > 0, delay, unsafe.Pointer(failure))
	} else {
		return Errorf("CausedBy must be one of the messages that this call has got")
	}
	if failure.there != 0 {
		return Errorf("%s", failure.string())
	}
	return nil
}

type abiParameter struct {
	typeOID uint32
	value   abiOptionalText
}

type abiColumn struct {
	name    abiText
	typeOID uint32
}

type abiQueryResult struct {
	columns  abiList[abiColumn]
	rows     abiList[abiList[abiOptionalText]]
	command  abiText
	rowCount uint64
}

type abiQueryError struct {
	code, message            abiText
	detail, hint, constraint abiOptionalText
}

type abiReply struct {
	results  abiList[abiQueryResult]
	hasError uint8
	error    abiQueryError
	settings abiText
}

//go:wasmimport pumphouse:sql/session@1.0.0 run
func abiRun(id, server, serverLen, database, databaseLen, options, optionsLen, settings, settingsLen, autocommit,
	statement, statementLen uint32, parameters unsafe.Pointer, parameterCount uint32, isScript bool, to unsafe.Pointer)

func (c *RawConnection) query(statement string, parameters []RawParameter) (*RawResult, error) {
	if err := checkOwner("run SQL"); err != nil {
		return nil, err
	}
	release()
	arguments := new(arguments)
	defer runtime.KeepAlive(arguments)

	list := make([]abiParameter, len(parameters))
	for at, parameter := range parameters {
		list[at].typeOID = parameter.TypeOID
		if parameter.Value != nil {
			list[at].value = abiOptionalText{1, arguments.text(*parameter.Value)}
		}
	}

	const byDefault = 0 // the case of `autocommit` in sql.wit
	server, database, settings := arguments.text(c.Server), arguments.text(c.Database), arguments.text(c.settings)
	options, text, reply := arguments.text(c.Options), arguments.text(statement), new(abiReply)
	abiRun(c.ID, server.data, server.len, database.data, database.len, options.data, options.len,
		settings.data, settings.len, byDefault,
		text.data, text.len, unsafe.Pointer(unsafe.SliceData(list)), uint32(len(list)), true, unsafe.Pointer(reply))
	defer runtime.KeepAlive(kept) // another goroutine may call release while the result is copied

	c.settings = reply.settings.string()
	if reply.hasError != 0 {
		return nil, Errorf("%w", reply.error.error())
	}
	// Of several statements, the last one's result counts, as in pgx.
	if results := reply.results.items(); len(results) > 0 {
		return results[len(results)-1].result(), nil
	}
	return new(RawResult), nil
}

func (e *abiQueryError) error() *SQLError {
	return &SQLError{e.code.string(), e.message.string(), e.detail.string(), e.hint.string(), e.constraint.string()}
}

func (r *abiQueryResult) result() *RawResult {
	result := &RawResult{Command: r.command.string(), RowCount: int64(r.rowCount), Rows: make([][]*string, r.rows.len)}
	for _, column := range r.columns.items() {
		result.Columns = append(result.Columns, RawColumn{column.name.string(), column.typeOID})
	}

	for number, row := range r.rows.items() {
		result.Rows[number] = make([]*string, row.len)
		for at, value := range row.items() {
			if value.there != 0 {
				text := value.string()
				result.Rows[number][at] = &text
			}
		}
	}
	return result
}

//go:wasmimport pumphouse:sql/session@1.0.0 status
func abiConnectionStatus(id uint32) uint32
