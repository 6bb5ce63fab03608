package types

import (
	"errors"
	"reflect"
	"slices"
	"sync"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/marshal"
)

// A Maybe is a value that may be missing, in the result of a call that returns several values.
type Maybe[T any] struct {
	V  T    // the value, or the zero value if it is missing
	OK bool // whether the value is present
}

func hasMissing[T any](list []Maybe[T]) bool {
	return slices.ContainsFunc(list, func(m Maybe[T]) bool { return !m.OK })
}

// A decoder receives one stored value from a command. The stored bytes are valid only under a lock, where no user code
// may run, so take copies them, and decode converts the copy after the command has returned.
type decoder struct {
	codec    codec
	found    bool
	shortLen uint8
	short    [maxScalarSize]byte // the copy of a scalar, if data is nil
	data     []byte              // any other copy
	buf      copyBuffer
}

// take copies b, which is nil for a missing value. It always returns nil, so that it can be passed to command.Do.
func (d *decoder) take(b []byte) error {
	d.found = b != nil
	switch {
	case d.codec.format() == marshal.String:
		d.data = unsafeBytes(string(b)) // unlike a slice, a string of one byte is not allocated
	case d.codec.isScalar() && len(b) <= len(d.short):
		d.data = nil
		d.shortLen = uint8(copy(d.short[:], b))
	default:
		d.data = d.buf.copy(d.codec.format(), b)
	}
	return nil
}

// takeFirst takes parts[0], if there is one.
func (d *decoder) takeFirst(parts [][]byte) error {
	if len(parts) == 0 {
		return nil
	}
	return d.take(parts[0])
}

// taken returns the copy that take has made.
func (d *decoder) taken() []byte {
	if d.data == nil {
		return d.short[:d.shortLen]
	}
	return d.data
}

// storePlain is like decodePlain for the value that d has taken. It does not copy a string or byte slice again.
func (d *decoder) storePlain(p unsafe.Pointer) bool {
	switch {
	case d.codec.format() == marshal.String:
		*(*string)(p) = unsafeString(d.data)
		return true
	case d.codec.format() == marshal.Bytes:
		*(*[]byte)(p) = d.data
		return true
	case d.data == nil:
		return decodePlain(d.codec.descriptor, d.short[:d.shortLen], p)
	}
	return decodePlain(d.codec.descriptor, d.data, p)
}

// decode returns the value that d has taken, whether there is one, and the command's error joined with any decoding
// error. No lock may be held.
func decode[T any](d *decoder, commandErr error) (v T, ok bool, err error) {
	if failed(commandErr) || !d.found {
		return v, false, commandErr
	}
	if !d.codec.isPlain() {
		v, err = decodeValue[T](d.codec, d.data)
		d.buf.free()
	} else if !d.storePlain(unsafe.Pointer(&v)) {
		err = d.codec.decodeError(reflect.TypeFor[T](), nil, d.taken())
	}
	if err != nil {
		return v, false, joinErrors(commandErr, err)
	}
	return v, true, commandErr
}

// failed reports whether err means that the call has no result. That is true of every error except that of a write
// which the disk, or the replicas of a remote store, have not confirmed. Such a write still returns its result, because
// a value that it removed would otherwise be lost.
func failed(err error) bool { return err != nil && !command.Unconfirmed(err) }

// joinErrors joins the errors a and b. If one of them is nil, it returns the other without wrapping it.
func joinErrors(a, b error) error {
	if a == nil {
		return b
	} else if b == nil {
		return a
	}
	return errors.Join(a, b)
}

// A copyBuffer holds copies of stored bytes between reading them under a lock and decoding them.
type copyBuffer struct{ pooled *[]byte }

var copyPool = sync.Pool{New: func() any { return new([]byte) }}

// copy returns a copy of b, an encoded value of format f, that is valid until c.free is called. Only MessagePack
// values are copied into the pooled buffer. Other formats get a separate allocation, because they may pass the
// bytes to user code that retains them.
func (c *copyBuffer) copy(f marshal.Format, b []byte) []byte {
	if f != marshal.Msgpack || len(b) == 0 {
		return cloneBytes(b)
	}
	if c.pooled == nil {
		c.pooled = copyPool.Get().(*[]byte)
	}
	start := len(*c.pooled)
	if start+len(b) > maxPooledBytes {
		if len(b) > maxPooledBytes/8 {
			return cloneBytes(b)
		}
		// The earlier copies keep the full buffer alive.
		*c.pooled = make([]byte, 0, maxPooledBytes)
		start = 0
	}
	*c.pooled = append(*c.pooled, b...)
	return (*c.pooled)[start:]
}

func (c *copyBuffer) free() {
	if c.pooled != nil {
		*c.pooled = (*c.pooled)[:0]
		copyPool.Put(c.pooled)
		c.pooled = nil
	}
}
