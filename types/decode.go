package types

import (
	"bytes"
	"errors"

	"github.com/residedb/reside/internal/command"
)

// Maybe is a value that may be missing, where a call returns several.
type Maybe[T any] struct {
	V  T    // the value, the zero value where there is none
	OK bool // it is there
}

// decoder takes a value out of borrowed bytes: ours are decoded at once, a
// user's codec gets a copy later.
type decoder[T any] struct {
	v    T
	ok   bool
	copy []byte
	buf  copyBuffer
}

func (r *decoder[T]) take(c *codec[T], b []byte) (err error) {
	if b == nil {
		return nil
	}
	r.ok = true
	if c.decodesUnderLock() {
		r.v, err = c.decode(b)
		return err
	}
	r.copy = r.buf.copy(c.format, b)
	return nil
}

// takeFirst takes the first of some values, if there is one.
func (r *decoder[T]) takeFirst(c *codec[T], parts [][]byte) error {
	if len(parts) == 0 {
		return nil
	}
	return r.take(c, parts[0])
}

// finish decodes what a user's codec has to; the lock is free again.
func (r *decoder[T]) finish(c *codec[T], err error) (T, bool, error) {
	if failed(err) || !r.ok {
		var zero T
		return zero, false, err
	}
	if c.decodesUnderLock() {
		return r.v, true, err
	}
	v, unread := c.decode(r.copy)
	r.buf.free()
	return v, unread == nil, joinErrors(err, unread)
}

// failed reports whether a call has no result. A write on a remote store that too few replicas have confirmed
// returns its result beside the error, since a value that it has removed exists nowhere else.
func failed(err error) bool { return err != nil && !command.Unconfirmed(err) }

// joinErrors joins two errors, and returns a single one as it is.
func joinErrors(a, b error) error {
	if a == nil {
		return b
	} else if b == nil {
		return a
	}
	return errors.Join(a, b)
}

// copyBuffer holds bytes from when they are seen under a lock until they are decoded.
type copyBuffer struct{ *scratch }

// copy is a copy of b, which lasts until free. Code of the caller's gets one of its own.
func (r *copyBuffer) copy(f format, b []byte) []byte {
	if f != formatMsgpack || len(b) == 0 {
		return bytes.Clone(b)
	}
	if r.scratch == nil {
		r.scratch = newScratch()
	}
	at := len(r.buf)
	if at+len(b) > maxPooledScratch {
		return bytes.Clone(b)
	}
	r.buf = append(r.buf, b...)
	return r.buf[at:]
}

func (r *copyBuffer) free() {
	if r.scratch != nil {
		r.scratch.free()
		r.scratch = nil
	}
}
