package types

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A String is a handle for a key that holds a single value of type T.
type String[T any] struct{ handle }

func (s *String[T]) c() *codec[T] { return codecAt(&s.handle, 0, new(codec[T])) }

// NewString returns a handle for the given key in db, which is a store or a transaction.
func NewString[T any](db store.DB, key string) String[T] {
	return String[T]{open(db, key, codecBits[T]())}
}

// NewStringCodec is like NewString, but uses a custom codec.
func NewStringCodec[T any](db store.DB, key string, c Codec[T]) String[T] {
	return String[T]{openCodec(db, key, c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (s String[T]) In(tx store.DB) String[T] { return String[T]{s.in(tx)} }

// Get returns the value. ok is false if the key does not exist. O(1).
//
// Redis: GET
func (s String[T]) Get(ctx context.Context) (v T, ok bool, err error) {
	if s.tgt.Tx != nil {
		return s.get(ctx)
	}
	if !engine.OptimisticReads && s.tgt.Remote == nil {
		return s.getLocked(ctx)
	}
	value, at, version, seen := s.tgt.Engine.ReadOptimistic(ctx, s.tgt.DB, s.Key(), s.hash)
	if seen == engine.NeedsLock {
		return s.getLocked(ctx)
	}
	if s.format() != formatString {
		return s.getOther(ctx, value, at, version, seen)
	}
	text := strings.Clone(value)
	position, handled := s.tgt.Engine.Validate(at, version, seen)
	if !handled {
		return s.get(ctx)
	}
	if position != 0 || s.tgt.Engine.Observed() {
		if err = s.finishRead(ctx, position); err != nil {
			return v, false, err
		}
	}
	return as[T](text), seen == engine.Present, nil
}

// get is the slow path of Get, which locks the key or runs in the handle's transaction.
func (s *String[T]) get(ctx context.Context) (v T, ok bool, err error) {
	k := s.keyAt(new(engine.Key))
	if s.format() == formatString && s.tgt.InLocalTx(k) {
		var text string
		err = command.GetInTx(ctx, s.tgt, k, func(b []byte) error { text, ok = string(b), b != nil; return nil })
		return as[T](text), ok, err
	}
	var r decoder[T]
	c := s.c()
	take := func(b []byte) error { return r.take(c, b) }
	if s.tgt.InLocalTx(k) {
		err = command.GetInTx(ctx, s.tgt, k, take)
	} else {
		err = command.Do(ctx, s.tgt, command.Get, *k, command.KeyArgs{Key: *k}, take)
	}
	return r.finish(c, err)
}

// Set stores v, overwriting a value of any type and removing the key's TTL. O(1).
//
// Redis: SET
func (s String[T]) Set(ctx context.Context, v T) error {
	var number [20]byte
	if b, ok := fastBytes(&s.handle, s.format(), v, &number); ok {
		call := s.tgt.Engine.StartFastWrite()
		if m, ok := s.tgt.Engine.SetFast(ctx, s.keyAt(new(engine.Key)), b, 0, 0); ok {
			return s.finishWrite(ctx, call, m)
		}
	}
	_, err := s.SetWith(ctx, v, SetOptions{})
	return err
}

// SetFor stores v as Set does, with a TTL of d. It returns ErrExpiry unless d is positive. O(1).
//
// Redis: SET with PX; SETEX, PSETEX
func (s String[T]) SetFor(ctx context.Context, v T, d time.Duration) error {
	_, err := s.SetWith(ctx, v, SetOptions{Expiry: After(d)})
	return err
}

// SetOptions configure String.SetWith. The zero value gives the behavior of Set.
type SetOptions struct {
	Expiry Expiry    // when the key expires; the default is never
	If     Condition // the condition for the write; the default is Always
}

func (o SetOptions) args(s command.SetArgs) command.SetArgs {
	s.Cond, s.TTL = command.Cond(o.If), o.Expiry.ttl
	return s
}

// SetWith stores v with an expiration and under a condition, and reports whether it stored v. O(1).
//
// Redis: SET with NX, XX, EX, PX, EXAT, PXAT, KEEPTTL; SETNX, SETEX, PSETEX
func (s String[T]) SetWith(ctx context.Context, v T, o SetOptions) (written bool, err error) {
	if f := s.format(); f.isVerbatim() { // needs neither the codec nor a buffer
		if b, ok := fastBytes(&s.handle, f, v, nil); ok {
			return s.setEncoded(ctx, b, &o)
		}
	} else if !f.decodesUnderLock() && s.tgt.Remote == nil { // a slow codec
		s.tgt.Engine.PrefetchIndex(s.tgt.DB, s.hash)
	}
	err = s.c().encode(v, func(b []byte) error {
		written, err = s.setEncoded(ctx, b, &o)
		return err
	})
	return written, err
}

// setEncoded runs SET with the encoded value b.
func (h *handle) setEncoded(ctx context.Context, b []byte, o *SetOptions) (written bool, err error) {
	k := h.keyAt(new(engine.Key))
	if ttl, ok := o.Expiry.ttl.Relative(); ok && o.If == Always && h.tgt.Tx == nil {
		call := h.tgt.Engine.StartFastWrite()
		if m, ok := h.tgt.Engine.SetFast(ctx, k, b, ttl, 0); ok {
			return true, h.finishWrite(ctx, call, m)
		}
	} else if h.tgt.Tx == nil && h.tgt.Remote == nil {
		call, a := h.tgt.Engine.StartFastWrite(), o.args(command.SetArgs{Key: *k, Value: b})
		if written, m, ok := command.SetIfFast(ctx, h.tgt.Engine, &a, 0); ok {
			return written, h.finishWrite(ctx, call, m)
		}
	} else if *o == (SetOptions{}) && h.tgt.InLocalTx(k) {
		err = command.SetInTx(ctx, h.tgt, k, b)
		return err == nil, err
	}
	r, err := command.Value(ctx, h.tgt, command.Set, *k, o.args(command.SetArgs{Key: *k, Value: b}))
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
	var r decoder[T]
	err = s.c().encode(v, func(b []byte) error {
		a := o.args(command.SetArgs{Key: s.key(), Value: b, Get: true})
		return command.Do(ctx, s.tgt, command.Set, s.key(), a, func(res command.SetResult) error {
			written = res.Written
			return r.take(s.c(), res.Old)
		})
	})
	old, ok, err = r.finish(s.c(), err)
	return old, ok, written, err
}

// GetDelete returns the value and deletes the key. ok is false if the key does not exist. O(1).
//
// Redis: GETDEL
func (s String[T]) GetDelete(ctx context.Context) (v T, ok bool, err error) {
	var r decoder[T]
	err = command.Do(ctx, s.tgt, command.GetDel, s.key(), command.KeyArgs{Key: s.key()}, func(b []byte) error { return r.take(s.c(), b) })
	return r.finish(s.c(), err)
}

// GetExpire returns the value and sets the key's expiration. The zero Expiry removes the TTL. ok is false if the
// key does not exist. O(1).
//
// Redis: GETEX
func (s String[T]) GetExpire(ctx context.Context, e Expiry) (v T, ok bool, err error) {
	var r decoder[T]
	if ttl, ok := e.ttl.Relative(); ok && s.tgt.Tx == nil && s.tgt.Remote == nil {
		c, call := s.c(), s.tgt.Engine.StartFastWrite()
		if _, m, ok := s.tgt.Engine.ExpireFast(ctx, s.keyAt(new(engine.Key)), ttl, 0, func(b []byte) { err = r.take(c, b) }); ok {
			return r.finish(c, cmp.Or(s.finishWrite(ctx, call, m), err))
		}
	}
	a := command.GetExArgs{Key: s.key(), TTL: e.forGetEx()}
	err = command.Do(ctx, s.tgt, command.GetEx, s.key(), a, func(b []byte) error { return r.take(s.c(), b) })
	return r.finish(s.c(), err)
}
