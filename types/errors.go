package types

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/residedb/reside/internal/msgpack"
)

// Errors of values. Test for them with errors.Is; it finds what a codec or method of the
// caller's has returned, too. Their texts name the key and the type, and show no value.
var (
	// ErrDecode: stored bytes are no value of the handle's type.
	ErrDecode = errors.New("reside: cannot decode the stored value as the handle's type")
	// ErrEncode: a value cannot be stored, as it would not come back equal. Nothing was
	// changed.
	ErrEncode = errors.New("reside: cannot encode the value")
)

// valueError is an ErrDecode or ErrEncode.
type valueError struct {
	kind  error
	key   string
	t     reflect.Type
	cause error
	topic bool // the key is a channel
}

// maxShownKey is how many bytes of a key errors and printed handles show at most.
const maxShownKey = 100

// truncateKey is as much of a key as is shown.
func truncateKey(key string) string {
	if len(key) > maxShownKey {
		return key[:maxShownKey] + "..."
	}
	return key
}

func (e *valueError) Error() string {
	key := truncateKey(e.key)
	text := fmt.Sprintf("reside: key %q: cannot decode the stored value as %s", key, e.t)
	switch {
	case e.kind == ErrEncode && e.topic:
		text = fmt.Sprintf("reside: topic %q: cannot encode the %s message", key, e.t)
	case e.kind == ErrEncode:
		text = fmt.Sprintf("reside: key %q: cannot encode the %s value", key, e.t)
	case e.topic:
		text = fmt.Sprintf("reside: topic %q: cannot decode the message as %s", key, e.t)
	}
	var why *msgpack.Error // other causes may show the value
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

// withErrorKey puts the key into the error of a call that has one codec for many.
func withErrorKey(err error, key string) error {
	var e *valueError
	if errors.As(err, &e) {
		e.key = key
	}
	return err
}

// decodeError is the error for bytes that are no T.
func (c *codec[T]) decodeError(cause error) error {
	return &valueError{kind: ErrDecode, key: c.key, t: reflect.TypeFor[T](), cause: cause}
}

// encodeError is the error for a value that cannot be stored.
func (c *codec[T]) encodeError(cause error) error {
	return &valueError{kind: ErrEncode, key: c.key, t: reflect.TypeFor[T](), cause: cause}
}
