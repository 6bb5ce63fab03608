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

// received takes a value out of borrowed bytes: ours are decoded at once, a
// user's codec gets a copy later.
type received[T any] struct {
	v    T
	ok   bool
	copy []byte
	room room
}

func (r *received[T]) take(c *codec[T], b []byte) (err error) {
	if b == nil {
		return nil
	}
	r.ok = true
	if c.direct() {
		r.v, err = c.decode(b)
		return err
	}
	r.copy = r.room.copy(c.format, b)
	return nil
}

// takeFirst takes the first of some values, if there is one.
func (r *received[T]) takeFirst(c *codec[T], parts [][]byte) error {
	if len(parts) == 0 {
		return nil
	}
	return r.take(c, parts[0])
}

// finish decodes what a user's codec has to; the lock is free again.
func (r *received[T]) finish(c *codec[T], err error) (T, bool, error) {
	if failed(err) || !r.ok {
		var zero T
		return zero, false, err
	}
	if c.direct() {
		return r.v, true, err
	}
	v, unread := c.decode(r.copy)
	r.room.free()
	return v, unread == nil, both(err, unread)
}

// failed reports whether a call has no result. A write on a remote store that too few replicas have confirmed
// returns its result beside the error, since a value that it has removed exists nowhere else.
func failed(err error) bool { return err != nil && !command.Unconfirmed(err) }

// both joins two errors, and returns a single one as it is.
func both(a, b error) error {
	if a == nil {
		return b
	} else if b == nil {
		return a
	}
	return errors.Join(a, b)
}

// room holds bytes from when they are seen under a lock until they are decoded.
type room struct{ *scratch }

// copy is a copy of b, which lasts until free. Code of the caller's gets one of its own.
func (r *room) copy(f format, b []byte) []byte {
	if f != packed || len(b) == 0 {
		return bytes.Clone(b)
	}
	if r.scratch == nil {
		r.scratch = newScratch()
	}
	at := len(r.buf)
	if at+len(b) > keepScratch {
		return bytes.Clone(b)
	}
	r.buf = append(r.buf, b...)
	return r.buf[at:]
}

func (r *room) free() {
	if r.scratch != nil {
		r.scratch.free()
		r.scratch = nil
	}
}
