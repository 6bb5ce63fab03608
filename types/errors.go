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
	// ErrDecode is returned when the stored bytes cannot be decoded as the handle's type. See [DecodeError].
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

	member bool // the value is a member of a collection
}

// A DecodeError is an [ErrDecode] that carries the bytes which could not be decoded. A call such as a pop has removed
// them from the store, so the caller can decode them in another way, or store them with a handle for []byte. The
// message does not contain them.
type DecodeError struct {
	err    *valueError
	values *undecoded // a pointer, so that no verb of package fmt prints them
}

type undecoded struct {
	stored  [][]byte
	indexes []int
	scores  []float64
}

// Error returns a message that names the key, the type and the cause for the first value.
func (e *DecodeError) Error() string { return e.err.Error() }

// Unwrap returns an error that matches ErrDecode and the cause.
func (e *DecodeError) Unwrap() error { return e.err }

// Stored returns each value that the call could not decode. For an entry of a stream or a [Struct], it returns the
// names and values of the fields, alternately.
func (e *DecodeError) Stored() [][]byte { return e.values.stored }

// Indexes returns the position of each of those values among all that the call has read, if the call returns a slice.
// For a call such as [Hash.GetRemove], that is the position of the argument.
func (e *DecodeError) Indexes() []int { return e.values.indexes }

// Scores returns the score of each of those values, if they are members of a sorted set.
func (e *DecodeError) Scores() []float64 { return e.values.scores }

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
	case e.member:
		text = fmt.Sprintf("reside: key %q: cannot decode a stored member as %s", key, e.typ)
	case e.topic:
		text = fmt.Sprintf("reside: topic %q: cannot decode the message as %s", key, e.typ)
	}
	return text + msgpack.Reason(e.cause)
}

func (e *valueError) Unwrap() []error {
	if e.cause == nil {
		return []error{e.kind}
	}
	return []error{e.kind, e.cause}
}

// withErrorKey sets the key in an encoding error, for calls that use one codec for many keys, and returns err.
func withErrorKey(err error, key string) error {
	if e, ok := errors.AsType[*valueError](err); ok {
		e.key = key
	}
	return err
}

// decodeError returns the error for stored bytes that cannot be decoded as a value of type t.
func (c codec) decodeError(t reflect.Type, cause error, stored ...[]byte) *DecodeError {
	if cause == nil && c.isMember() {
		cause = errMemberText
	}
	err := &valueError{kind: ErrDecode, key: c.key, typ: t, cause: cause, member: c.isMember()}
	copies := make([][]byte, len(stored))
	for i, b := range stored {
		copies[i] = cloneBytes(b)
	}
	return &DecodeError{err, &undecoded{stored: copies}}
}

var errMemberText = msgpack.Explain("it is not stored as that type stores its values; read the members as strings, "+
	"or call types.ConvertMembers", nil)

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
