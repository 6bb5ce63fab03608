package types

import (
	"context"
	"strings"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A String is a handle for a key that holds a single value of type T.
type String[T any] struct{ handle }

// NewString returns a handle for the given key in db, which is a store or a transaction.
func NewString[T any](db store.DB, key string) String[T] {
	return String[T]{open(db, key, describe[T]())}
}

// NewStringCodec is like NewString, but uses a custom codec.
func NewStringCodec[T any](db store.DB, key string, c Codec[T]) String[T] {
	return String[T]{openCodec(db, key, c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (s String[T]) In(tx store.DB) String[T] { return String[T]{s.raw.in(tx)} }

// Get returns the value. ok is false if the key does not exist. O(1).
//
// Redis: GET
func (s String[T]) Get(ctx context.Context) (v T, ok bool, err error) {
	// The lock-free read of plain formats is not a function of its own, because a call would slow it by a tenth.
	h := &s.raw
	if !h.readsOptimistically() {
		return getValue[T](ctx, h)
	}
	d := h.descriptor()
	if !isString[T](d) { // strings, the most common case, skip the general check
		if !d.isPlain() || d.size() != unsafe.Sizeof(v) {
			return getValue[T](ctx, h)
		}
	}
	value, at, version, seen := h.tgt.Engine.ReadOptimistic(ctx, h.tgt.DB, h.name(), h.hash)
	switch {
	case seen == engine.NeedsLock:
		return getValue[T](ctx, h)
	case isString[T](d):
		*(*string)(unsafe.Pointer(&v)) = strings.Clone(value)
	case seen == engine.Present && !decodeUnvalidated(d, unsafeBytes(value), unsafe.Pointer(&v)):
		return getValue[T](ctx, h) // which reports the error, unless a writer has caused it
	}
	position, consistent := h.tgt.Engine.Validate(at, version, seen)
	if !consistent {
		return getValue[T](ctx, h)
	}
	if position != 0 || h.tgt.Engine.Observed() { // finishRead is not inlined
		if err := h.finishRead(ctx, position); err != nil {
			var zero T
			return zero, false, err
		}
	}
	return v, seen == engine.Present, nil
}

func getValue[T any](ctx context.Context, h *rawHandle) (v T, ok bool, err error) {
	d := decoder{codec: codecOf[T](h)}
	handled, err := getFast(ctx, h, &d)
	if !handled {
		err = get(ctx, h, &d)
	}
	return decode[T](&d, err)
}

func get(ctx context.Context, h *rawHandle, d *decoder) error {
	k := h.keyAt(new(engine.Key))
	if h.tgt.InLocalTx(k) {
		return command.GetInTx(ctx, h.tgt, k, d.take)
	}
	return command.Do(ctx, h.tgt, command.Get, *k, command.KeyArgs{Key: *k}, d.take)
}

// Set stores v, overwriting a value of any type and removing the key's TTL. O(1).
//
// Redis: SET
func (s String[T]) Set(ctx context.Context, v T) error {
	h := &s.raw
	if b, ok := h.fastBytes(h.descriptor(), refTo(&v), new(numberBuffer)); ok {
		call := h.tgt.Engine.StartFastWrite()
		if m, ok := h.tgt.Engine.SetFast(ctx, h.keyAt(new(engine.Key)), b, 0, 0); ok {
			return h.finishWrite(ctx, call, m)
		}
	}
	_, err := s.SetWith(ctx, v, SetOptions{})
	return err
}

// SetFor stores v as Set does, with a TTL of d. It returns ErrExpiry unless d is positive. O(1).
//
// Redis: SET with PX; SETEX, PSETEX
func (s String[T]) SetFor(ctx context.Context, v T, d time.Duration) error {
	h := &s.raw
	if b, ok := h.fastBytes(h.descriptor(), refTo(&v), new(numberBuffer)); ok && d > 0 {
		call := h.tgt.Engine.StartFastWrite()
		if m, ok := h.tgt.Engine.SetFast(ctx, h.keyAt(new(engine.Key)), b, command.MillisOf(d), 0); ok {
			return h.finishWrite(ctx, call, m)
		}
	}
	_, err := s.SetWith(ctx, v, SetOptions{Expiry: After(d)})
	return err
}

// SetOptions configure String.SetWith and Struct.SetWith. The zero value gives the behavior of String.Set.
type SetOptions struct {
	Expiry Expiry    // when the key expires; the default is never
	If     Condition // the condition for the write; the default is Always
}

func (o SetOptions) args(s command.SetArgs) command.SetArgs {
	s.Cond = command.Cond(o.If)
	s.TTL = o.Expiry.ttl
	return s
}

// SetWith stores v with an expiration and under a condition, and reports whether it stored v. O(1).
//
// Redis: SET with NX, XX, EX, PX, EXAT, PXAT, KEEPTTL; SETNX, SETEX, PSETEX
func (s String[T]) SetWith(ctx context.Context, v T, o SetOptions) (written bool, err error) {
	d := s.raw.descriptor()
	if d.isVerbatim() && d.size() == unsafe.Sizeof(v) { // needs neither the codec nor a buffer
		return set(ctx, &s.raw, verbatim(d, unsafe.Pointer(&v)), &o)
	}
	if !d.isPlain() && s.raw.tgt.Remote == nil { // encoding takes long enough to hide a cache miss
		s.raw.tgt.Engine.PrefetchIndex(s.raw.tgt.DB, s.raw.hash)
	}
	value := encode(codecOf[T](&s.raw), v)
	if err = value.err(); err == nil {
		written, err = set(ctx, &s.raw, value.data, &o)
	}
	value.free()
	return written, err
}

// set runs SET with an encoded value.
func set(ctx context.Context, handle *rawHandle, value []byte, opts *SetOptions) (written bool, err error) {
	if opts.If > IfPresent {
		return false, errUndefined("Condition")
	}
	if len(value) > engine.MaxString {
		return false, store.ErrTooLong
	}
	k := handle.keyAt(new(engine.Key))
	ttl, relative := opts.Expiry.ttl.Relative()
	switch {
	case handle.tgt.Tx == nil && relative && opts.If == Always:
		call := handle.tgt.Engine.StartFastWrite()
		if m, ok := handle.tgt.Engine.SetFast(ctx, k, value, ttl, 0); ok {
			return true, handle.finishWrite(ctx, call, m)
		}
	case handle.tgt.Tx == nil && handle.tgt.Remote == nil:
		call := handle.tgt.Engine.StartFastWrite()
		a := opts.args(command.SetArgs{Key: *k, Value: value})
		if written, m, ok := command.SetIfFast(ctx, handle.tgt.Engine, &a, 0); ok {
			return written, handle.finishWrite(ctx, call, m)
		}
	case *opts == SetOptions{} && handle.tgt.InLocalTx(k):
		err = command.SetInTx(ctx, handle.tgt, k, value)
		return err == nil, err
	}
	r, err := command.Value(ctx, handle.tgt, command.Set, *k, opts.args(command.SetArgs{Key: *k, Value: value}))
	return r.Written, err
}

// Swap stores v as Set does, and returns the previous value. ok is false if there was none. O(1).
//
// Redis: GETSET
func (s String[T]) Swap(ctx context.Context, v T) (old T, ok bool, err error) {
	old, ok, _, err = s.SwapWith(ctx, v, SetOptions{})
	return old, ok, err
}

// SwapWith stores v as SetWith does, and returns the previous value. ok is false if there was none. O(1).
//
// Redis: SET GET
func (s String[T]) SwapWith(ctx context.Context, v T, o SetOptions) (old T, ok, written bool, err error) {
	d := decoder{codec: codecOf[T](&s.raw)}
	written, err = getset(ctx, &s.raw, encode(d.codec, v), o, &d)
	old, ok, err = decode[T](&d, err)
	return old, ok, written, err
}

func getset(ctx context.Context, h *rawHandle, value operand, o SetOptions, old *decoder) (written bool, err error) {
	defer value.free()
	if o.If > IfPresent {
		return false, errUndefined("Condition")
	}
	if err := value.err(); err != nil {
		return false, err
	}
	a := o.args(command.SetArgs{Key: h.key(), Value: value.data, Get: true})
	err = command.Do(ctx, h.tgt, command.Set, h.key(), a, func(r command.SetResult) error {
		written = r.Written
		return old.take(r.Old)
	})
	return written, err
}

// GetDelete returns the value and deletes the key. ok is false if the key does not exist. O(1).
//
// Redis: GETDEL
func (s String[T]) GetDelete(ctx context.Context) (v T, ok bool, err error) {
	d := decoder{codec: codecOf[T](&s.raw)}
	return decode[T](&d, getdel(ctx, &s.raw, &d))
}

func getdel(ctx context.Context, h *rawHandle, d *decoder) error {
	return command.Do(ctx, h.tgt, command.GetDel, h.key(), command.KeyArgs{Key: h.key()}, d.take)
}

// GetExpire returns the value and sets the key's expiration. The zero Expiry removes the TTL. ok is false if the
// key does not exist. O(1).
//
// Redis: GETEX
func (s String[T]) GetExpire(ctx context.Context, e Expiry) (v T, ok bool, err error) {
	d := decoder{codec: codecOf[T](&s.raw)}
	return decode[T](&d, getex(ctx, &s.raw, e, &d))
}

func getex(ctx context.Context, h *rawHandle, e Expiry, d *decoder) error {
	if ttl, ok := e.ttl.Relative(); ok && h.tgt.Tx == nil && h.tgt.Remote == nil {
		call := h.tgt.Engine.StartFastWrite()
		take := func(b []byte) { _ = d.take(b) }
		if _, m, ok := h.tgt.Engine.ExpireFast(ctx, h.keyAt(new(engine.Key)), ttl, 0, take); ok {
			return h.finishWrite(ctx, call, m)
		}
	}
	return command.Do(ctx, h.tgt, command.GetEx, h.key(), command.GetExArgs{Key: h.key(), TTL: e.forGetEx()}, d.take)
}
