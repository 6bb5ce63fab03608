package types

import (
	"bytes"
	"errors"

	"github.com/residedb/reside/internal/command"
)

// A Maybe is a value that may be missing, in the result of a call that returns several values.
type Maybe[T any] struct {
	V  T    // the value, or the zero value if it is missing
	OK bool // whether the value is present
}

// A decoder extracts one value from bytes that are valid only under a lock. It decodes simple formats immediately.
// For formats that may run user code, it copies the bytes and decodes them in finish.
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

// takeFirst decodes parts[0], or copies it for r.finish to decode after the key's lock is released. It does nothing
// if parts is empty.
func (r *decoder[T]) takeFirst(c *codec[T], parts [][]byte) error {
	if len(parts) == 0 {
		return nil
	}
	return r.take(c, parts[0])
}

// finish returns the decoded value, whether there is one, and err (the command's error) joined with any decoding
// error. For some codecs the value's bytes were only copied while the key was locked, and finish decodes them now.
// It must therefore be called after the lock has been released.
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

// failed reports whether err means that the call has no result. That is true of every error but one: a write on a
// remote store that too few replicas have confirmed. Such a write still returns its result, because a value that it
// removed would otherwise be lost.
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
type copyBuffer struct{ *scratch }

// copy returns a copy of b, an encoded value of format f, that is valid until r.free is called. Only MessagePack
// values are copied into r's pooled buffer. Other formats get a separate allocation, because they may pass the
// bytes to user code that retains them.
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
