package types

import (
	"bytes"
	"context"
	"errors"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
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
	c := codecOf[T](&s.raw)
	return setIfEqual(ctx, &s.raw, encode(c.forLookup(), old), encode(c, v), e, c, recode[T])
}

func setIfEqual(ctx context.Context, h *rawHandle, old, value operand, e Expiry, c codec, recode recoder) (bool, error) {
	defer old.free()
	defer value.free()
	if err := value.err(); err != nil {
		return false, err
	}
	return ifHolds(ctx, h, old, c, recode, func(match []byte) (bool, error) {
		a := command.SetArgs{Key: h.key(), Value: value.data, Cond: command.IfEqual, Match: match, TTL: e.ttl}
		r, err := command.Value(ctx, h.tgt, command.Set, h.key(), a)
		return r.Written, err
	})
}

// CompareAndDelete deletes the key if it holds the value old, and reports whether it deleted the key. It compares
// values as CompareAndSwap does. A remote store runs a Lua script. O(1).
//
// Redis: DELIFEQ; DELEX with IFEQ
func (s String[T]) CompareAndDelete(ctx context.Context, old T) (deleted bool, err error) {
	return deleteIfEqual(ctx, &s.raw, encode(lookupCodecOf[T](&s.raw), old), codecOf[T](&s.raw), recode[T])
}

func deleteIfEqual(ctx context.Context, h *rawHandle, old operand, c codec, recode recoder) (bool, error) {
	defer old.free()
	return ifHolds(ctx, h, old, c, recode, func(match []byte) (bool, error) {
		return command.Value(ctx, h.tgt, command.DelIfEq, h.key(), command.DelIfEqArgs{Key: h.key(), Match: match})
	})
}

// ifHolds changes the key if it holds old, and reports whether it did. change must modify the key only if its bytes
// equal match, and report whether they did.
func ifHolds(
	ctx context.Context, h *rawHandle, old operand, c codec, recode recoder, change func(match []byte) (bool, error),
) (bool, error) {
	if err := old.err(); err != nil {
		return false, err
	}
	changed, err := change(old.data)
	if changed || err != nil || h.descriptor().format() == marshal.String {
		return changed, err
	}

	// The key may hold another encoding of the same value.
	var stored []byte
	err = command.Do(ctx, h.tgt, command.Get, h.key(), command.KeyArgs{Key: h.key()}, func(b []byte) error {
		stored = bytes.Clone(b)
		return nil
	})
	if err != nil || stored == nil || bytes.Equal(stored, old.data) {
		return false, err
	}
	current, err := recode(c.forLookup(), bytes.Clone(stored)) // the codec may retain the bytes that it decodes
	if errors.Is(err, msgpack.ErrUnknownField) {               // it may be old, with a field's earlier name
		return false, err
	}
	if err != nil || !bytes.Equal(current, old.data) {
		return false, nil //nolint:nilerr // a value of another type is not equal to old
	}
	return change(stored) // if this fails too, the key has changed since it was read
}
