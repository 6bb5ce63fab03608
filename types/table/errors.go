package table

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
)

// Errors of tables. Test for them with [errors.Is]. A call can also fail with the errors of package store, and with
// types.ErrEncode and types.ErrDecode.
var (
	// ErrDuplicate is matched by a [*DuplicateError].
	ErrDuplicate = handles.ErrDuplicate
	// ErrCursor is returned for a cursor that [Table.Page] has not returned for the same index.
	ErrCursor = errors.New("table: invalid cursor")
	// ErrSchema is returned if the stored table has another key type, or an index with the same name but another
	// definition, or if a later version of this package has changed its format. Open also returns it for a record
	// type that can lose data, and later calls for an index whose function has turned out to have changed.
	// [Migrate] returns it if the copy would lack records, and other calls while the copy is unfinished.
	ErrSchema = errors.New("table: the stored table has another definition")
	// ErrIndexNotReady is returned by a query on an index that lacks records, if the call cannot add them because it
	// cannot write, as on a replica, in a View or in a snapshot. It ends once a process that has the index and can write
	// has used it.
	ErrIndexNotReady = errors.New("table: the index is not up to date")
	// ErrHistoryLost is returned by a read of a [Snapshot], and by [Table.Changes], if the changes since it began exceed
	// store.Options.MaxTableHistory, or if the table has been replaced as a whole. The caller can start again.
	ErrHistoryLost = errors.New("table: the history that the reader needs is lost")
	// ErrCorrupt is returned if one of the table's keys has been evicted, deleted or changed by other means.
	ErrCorrupt = errors.New("table: the stored table is corrupt")
)

// A DuplicateError reports that a record exists with the same key, or with the same value of a unique index. The call
// has changed nothing.
type DuplicateError struct {
	Index string // the name of the index, or "" if the keys are equal
	Key   any    // the key of the other record; it has the table's key type
}

// Error returns a message that names the index. It contains no key or value.
func (e *DuplicateError) Error() string {
	if e.Index == "" {
		return "a record with this key exists"
	}
	return fmt.Sprintf("two records have the same value in the unique index %q", e.Index)
}

// Is reports whether target is [ErrDuplicate].
func (e *DuplicateError) Is(target error) bool { return target == ErrDuplicate }

// A RecordError reports a stored record that cannot be decoded, indexed or migrated. [Table.Set] can replace the
// record, and [Table.Remove] can remove it. If a call has met several, its error wraps the first 100.
type RecordError struct {
	Key any   // the key of the record; it has the table's key type, and is nil if the stored key does not fit that
	Err error // the cause
}

// Error returns the message of the cause. It does not contain the key.
func (e *RecordError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *RecordError) Unwrap() error { return e.Err }

// recordError returns the error of the record with the given encoded key, or nil if err is nil.
func (t *table) recordError(key []byte, err error) error {
	if err == nil {
		return nil
	}
	return t.newRecordError(key, err)
}

func (t *table) newRecordError(key []byte, err error) *RecordError {
	decoded := reflect.New(t.key.Type())
	if !t.key.Decode(key, decoded.UnsafePointer()) {
		return &RecordError{Err: err}
	}
	return &RecordError{Key: decoded.Elem().Interface(), Err: err}
}

// recordErrors holds the errors of the first records that a call could not decode.
type recordErrors []error

const maxRecordErrors = 100

func (e *recordErrors) add(err error) {
	if len(*e) < maxRecordErrors {
		*e = append(*e, err)
	}
}

// err returns e as an error, or nil if it is empty.
func (e recordErrors) err() error {
	switch len(e) {
	case 0:
		return nil
	case 1:
		return e[0]
	}
	several := e // so that the other cases do not allocate
	return &several
}

func (e *recordErrors) Error() string   { return (*e)[0].Error() + "; other records have failed too" }
func (e *recordErrors) Unwrap() []error { return *e }

// wrap adds the table and the operation to err. It returns nil if err is nil.
func (t *table) wrap(op string, err error) error {
	switch {
	case err == nil:
		return nil
	case err == storage.ErrMalformed:
		err = errorf(ErrCorrupt, "%w", err)
	case errors.Is(err, store.ErrWrongType):
		err = errorf(err, "one of the keys %.200q holds another type; use another name, or delete the key", t.storage.Keys())
	}
	return fmt.Errorf("table %.100q: %s: %w", t.name, op, err)
}

// A detailedError is one of the sentinel errors with a more precise message.
type detailedError struct {
	kind   error
	detail error
}

// errorf returns an error that matches kind, and whose message is only the formatted text.
func errorf(kind error, format string, args ...any) error {
	return &detailedError{kind, fmt.Errorf(format, args...)}
}

func (e *detailedError) Error() string   { return e.detail.Error() }
func (e *detailedError) Unwrap() []error { return []error{e.kind, e.detail} }

// Errors of a table that has lost a part of its data.
var (
	errOrderLost = errorf(ErrCorrupt, "the key with its indexes was evicted or deleted; Open rebuilds it")
	errNoRecord  = errorf(ErrCorrupt, "an index refers to a record that was deleted by other means; "+
		"delete the table's key that ends in :order, so that Open rebuilds it")
)

// errBehind is returned by a step that needs an index to be brought up to date first.
var errBehind = errors.New("table: internal signal: the index must catch up")
