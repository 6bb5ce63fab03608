package types

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// Encoding errors. Test for them with [errors.Is], which also finds an error returned by a custom codec or
// marshaling method. The messages name the key and the type, but never contain a value.
var (
	// ErrDecode is returned when the stored bytes cannot be decoded as the handle's type.
	ErrDecode = marshal.ErrDecode
	// ErrEncode is returned when a value cannot be encoded. Nothing has been changed.
	ErrEncode = marshal.ErrEncode
)

// A valueError is an ErrDecode or ErrEncode that names the key and the Go type.
type valueError struct {
	kind  error
	key   string
	typ   reflect.Type
	cause error
	topic bool    // key is the name of a topic
	entry EntryID // the stream entry that cannot be decoded, or zero
}

// maxShownKey is the number of bytes of a key that errors and formatted handles show.
const maxShownKey = 100

// truncateKey shortens a key to maxShownKey bytes for display.
func truncateKey(key string) string {
	if len(key) > maxShownKey {
		return key[:maxShownKey] + "..."
	}
	return key
}

func (e *valueError) Error() string {
	key := truncateKey(e.key)
	text := fmt.Sprintf("reside: key %q: cannot decode the stored value as %s", key, e.typ)
	switch {
	case e.kind == ErrEncode && e.topic:
		text = fmt.Sprintf("reside: topic %q: cannot encode the %s message", key, e.typ)
	case e.kind == ErrEncode:
		text = fmt.Sprintf("reside: key %q: cannot encode the %s value", key, e.typ)
	case e.entry != EntryID{}:
		text = fmt.Sprintf("reside: key %q: cannot decode entry %s as %s", key, e.entry, e.typ)
	case e.topic:
		text = fmt.Sprintf("reside: topic %q: cannot decode the message as %s", key, e.typ)
	}
	var why *msgpack.Error // the texts of other causes may contain the value
	if errors.As(e.cause, &why) {
		text += ": " + why.Error()
	}
	return text
}

func (e *valueError) Unwrap() []error {
	if e.cause == nil {
		return []error{e.kind}
	}
	return []error{e.kind, e.cause}
}

// withErrorKey sets the key in an encoding error, for calls that use one codec for many keys, and returns err.
func withErrorKey(err error, key string) error {
	var e *valueError
	if errors.As(err, &e) {
		e.key = key
	}
	return err
}

// decodeError returns the error for stored bytes that cannot be decoded as a value of type t.
func (c codec) decodeError(t reflect.Type, cause error) error {
	return &valueError{kind: ErrDecode, key: c.key, typ: t, cause: cause}
}

// encodeError returns the error for a value of type t that cannot be encoded.
func (c codec) encodeError(t reflect.Type, cause error) error {
	if cause == msgpack.ErrTooLong {
		return store.ErrTooLong
	}
	return &valueError{kind: ErrEncode, key: c.key, typ: t, cause: cause}
}

// errUndefined returns the error for an argument that is none of the constants of the named type.
func errUndefined(typeName string) error {
	return fmt.Errorf("%w: undefined value of type %s", store.ErrOptions, typeName)
}
