package types

import (
	"context"
	"slices"
	"strings"
	"sync"
	"unsafe"

	"github.com/residedb/reside/internal/engine"
)

// getLocked is the fast path of Get when a lock-free read is not possible. It locks the key without a transaction.
func (s *String[T]) getLocked(ctx context.Context) (v T, ok bool, err error) {
	if s.tgt.Remote != nil {
		return s.get(ctx)
	}
	l, value, handled := s.tgt.Engine.AcquireString(ctx, s.keyAt(new(engine.Key)), 0, true)
	if !handled {
		return s.get(ctx)
	}
	if s.format() == formatString {
		text := string(value)
		if err = s.finishRead(ctx, l.Release()); err != nil {
			return v, false, err
		}
		return as[T](text), value != nil, nil
	}
	var r decoder[T]
	if r.take(s.c(), value) != nil {
		l.Cancel()
		return s.get(ctx) // which names the key in the error
	}
	return r.finish(s.c(), s.finishRead(ctx, l.Release()))
}

// getOther completes the lock-free read of Get when T is not a string, and returns Get's results. value is the
// stored string, which a writer may be changing concurrently. getOther parses a short integer or a bool directly
// from value, and leaves all other values to getCopied.
//
// The last three parameters identify the seqlock state that the read saw. getOther uses them after parsing to check
// that no writer interfered, and repeats the read with a lock if one did.
func (s *String[T]) getOther(ctx context.Context, value string, at *engine.Seqlock, version uint64, seen engine.ReadResult) (v T, ok bool, err error) {
	if f := s.format(); f == formatInt || f == formatBool { // parse in place: the resulting number is a copy
		bits := uint8(8 * unsafe.Sizeof(v))
		n, ok := engine.ParseShortInt(unsafe.Slice(unsafe.StringData(value), len(value)))
		if ok && (n>>1 == 0 || f == formatInt && n>>(bits-1) == n>>63) {
			position, handled := s.tgt.Engine.Validate(at, version, seen)
			if !handled {
				return s.get(ctx)
			}
			if err = s.finishRead(ctx, position); err != nil {
				return v, false, err
			}
			return narrow[T](n, bits), true, nil
		}
	}
	return s.getCopied(ctx, value, at, version, seen)
}

// getCopied completes the lock-free read of Get when value cannot be decoded in place, because a writer may be
// changing it. It copies value, checks the seqlock to confirm that the copy is consistent, and then decodes the
// copy.
func (s *String[T]) getCopied(ctx context.Context, value string, at *engine.Seqlock, version uint64, seen engine.ReadResult) (v T, ok bool, err error) {
	var number [32]byte
	var made []byte
	f := s.format()
	switch {
	case f == formatMsgpack:
		var r copyBuffer
		defer r.free()
		made = r.copy(f, unsafe.Slice(unsafe.StringData(value), len(value)))
	case !f.decodesUnderLock(), f == formatBytes:
		made = []byte(value)
	case len(value) > len(number):
		return s.get(ctx)
	default:
		copy(number[:], value)
	}
	handled, err := s.validateRead(ctx, at, version, seen)
	switch {
	case !handled:
		return s.get(ctx)
	case err != nil, seen == engine.Missing:
		return v, false, err
	case f == formatBytes:
		return as[T](made), true, nil
	case !f.decodesUnderLock():
		v, err = s.c().decodeMarshaled(made)
	default:
		v, err = s.c().scalar(number[:len(value)])
	}
	return v, err == nil, err
}

// validateRead reports whether an optimistic (lock-free) read saw a consistent value, that is, whether no writer
// interfered. The last three parameters are results of that read. If the value is consistent, validateRead also
// waits until the write that produced it is as durable as the sync policy requires. An error means that this wait
// failed, and the caller must then not return the value to the user.
func (h *handle) validateRead(ctx context.Context, at *engine.Seqlock, version uint64, seen engine.ReadResult) (ok bool, err error) {
	position, ok := h.tgt.Engine.Validate(at, version, seen)
	if !ok {
		return false, nil
	}
	return true, h.finishRead(ctx, position)
}

// multiGet holds the reusable buffers of GetMany.
type multiGet struct {
	keys  []engine.Key
	looks []engine.OptimisticRead
}

var multiGetPool = sync.Pool{New: func() any { return new(multiGet) }}

// getManyFast is the fast path of GetMany, which reads the keys in m without locking. If handled is false, the
// caller must run MGET instead.
func getManyFast[T any](ctx context.Context, e *engine.Engine, c *codec[T], m *multiGet) (list []Maybe[T], handled bool, err error) {
	m.looks = slices.Grow(m.looks[:0], len(m.keys))[:len(m.keys)]
	defer clear(m.looks) // they refer to the store's memory
	if !e.ReadOptimisticMany(ctx, m.keys, m.looks) {
		return nil, false, nil
	}
	if c.format != formatString {
		return getManyCopied(ctx, e, c, m)
	}
	list = make([]Maybe[T], len(m.looks))
	for i := range m.looks {
		l := &m.looks[i]
		list[i] = Maybe[T]{as[T](strings.Clone(l.Value)), l.Result == engine.Present}
	}
	position, handled := e.ValidateMany(m.looks)
	if !handled {
		return nil, false, nil
	}
	if err = e.FinishFastRead(ctx, &m.keys[0], position); err != nil {
		return nil, true, err
	}
	return list, true, nil
}

// getManyCopied completes getManyFast when T is not a string. It decodes copies of the values, once they are known to
// be consistent.
func getManyCopied[T any](ctx context.Context, e *engine.Engine, c *codec[T], m *multiGet) (list []Maybe[T], handled bool, err error) {
	s := newScratch()
	defer s.free()
	size := 1 // so that an empty value is not nil
	for i := range m.looks {
		size += len(m.looks[i].Value)
	}
	if size > maxPooledScratch { // the copy would cost more than the locks
		return nil, false, nil
	}
	s.buf = slices.Grow(s.buf, size)
	for i := range m.looks {
		var part []byte
		if l, at := &m.looks[i], len(s.buf); l.Result == engine.Present {
			s.buf = append(s.buf, l.Value...)
			part = s.buf[at:]
		}
		s.parts = append(s.parts, part)
	}
	position, handled := e.ValidateMany(m.looks)
	if !handled {
		return nil, false, nil
	}
	var r listDecoder[T]
	_ = r.take(c, s.parts)
	list, err = r.maybes(c, e.FinishFastRead(ctx, &m.keys[0], position))
	if err != nil {
		err = withErrorKey(err, string(m.keys[r.first].B))
	}
	return list, true, err
}
