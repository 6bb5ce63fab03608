package types

import (
	"bytes"
	"context"

	"github.com/residedb/reside/internal/command"
)

// CompareAndSwap stores v if the key holds the value old, and reports whether it stored v. Like Set, it removes the
// key's TTL; to keep it, use CompareAndSwapExpire. A missing key holds no value.
//
// The key holds old if the encoding of old equals the stored bytes, or the encoding of the value that Get returns. A
// value from Get therefore matches even if another program or an older version of T wrote it. The codec must be
// deterministic, as the default codec is. A remote store runs a Lua script. O(1).
//
// Redis: SET with IFEQ
func (s String[T]) CompareAndSwap(ctx context.Context, old, v T) (swapped bool, err error) {
	return s.CompareAndSwapExpire(ctx, old, v, Expiry{})
}

// CompareAndSwapExpire is like CompareAndSwap, but also sets the key's expiration if it stores v. Pass KeepTTL() to
// retain the key's TTL. O(1).
//
// Redis: SET with IFEQ, EX, PX, EXAT, PXAT, KEEPTTL
func (s String[T]) CompareAndSwapExpire(ctx context.Context, old, v T, e Expiry) (swapped bool, err error) {
	err = s.c().encode(v, func(b []byte) error {
		swapped, err = s.ifHolds(ctx, old, func(match []byte) (bool, error) {
			a := command.SetArgs{Key: s.key(), Value: b, Cond: command.IfEqual, Match: match, TTL: e.ttl}
			r, err := command.Value(ctx, s.tgt, command.Set, s.key(), a)
			return r.Written, err
		})
		return err
	})
	return swapped, err
}

// CompareAndDelete deletes the key if it holds the value old, and reports whether it deleted the key. It compares
// values as CompareAndSwap does. A remote store runs a Lua script. O(1).
//
// Redis: DELIFEQ; DELEX with IFEQ
func (s String[T]) CompareAndDelete(ctx context.Context, old T) (deleted bool, err error) {
	return s.ifHolds(ctx, old, func(match []byte) (bool, error) {
		return command.Value(ctx, s.tgt, command.DelIfEq, s.key(), command.DelIfEqArgs{Key: s.key(), Match: match})
	})
}

// ifHolds changes the key if it holds old, and reports whether it did. change must modify the key only if its bytes
// equal match, and report whether they did.
func (s *String[T]) ifHolds(ctx context.Context, old T, change func(match []byte) (bool, error)) (changed bool, err error) {
	err = s.c().encode(old, func(want []byte) error {
		if changed, err = change(want); changed || err != nil || s.format() == formatString {
			return err
		}
		stored, same, err := s.storedAs(ctx, want)
		if same { // if this fails too, the key has changed since it was read
			changed, err = change(stored)
		}
		return err
	})
	return changed, err
}

// storedAs returns the key's bytes, and reports whether they decode to a value whose encoding is want.
func (s *String[T]) storedAs(ctx context.Context, want []byte) (stored []byte, same bool, err error) {
	err = command.Do(ctx, s.tgt, command.Get, s.key(), command.KeyArgs{Key: s.key()}, func(b []byte) error {
		stored = bytes.Clone(b)
		return nil
	})
	if err != nil || stored == nil || bytes.Equal(stored, want) {
		return nil, false, err
	}
	// A value that cannot be decoded or encoded again is a different one. The codec may keep the bytes that it decodes.
	if v, unread := s.c().decode(bytes.Clone(stored)); unread == nil {
		_ = s.c().encode(v, func(b []byte) error {
			same = bytes.Equal(b, want)
			return nil
		})
	}
	return stored, same, nil
}
