package types

import (
	"bytes"
	"context"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A Pair is a key or a hash field, with its value.
type Pair[K, V any] struct {
	Key   K // the name of a key, or a field of a hash
	Value V // the value
}

// GetMany atomically returns the values of the keys, in argument order. A key that does not exist or does not hold
// a string is not OK. On a cluster, the read is atomic only per hash slot. O(n).
//
// Redis: MGET
func GetMany[T any](ctx context.Context, db store.DB, keys ...string) ([]Maybe[T], error) {
	return GetManyWith[T](ctx, db, nil, keys...)
}

// GetManyWith is like GetMany, but uses a custom codec. A nil codec means the default encoding. O(n).
//
// Redis: MGET
func GetManyWith[T any](ctx context.Context, db store.DB, custom Codec[T], keys ...string) ([]Maybe[T], error) {
	d := newMaybeDecoder[T](codecFor(custom))
	var takeReads func([]engine.OptimisticRead)
	if !d.batch.codec.isScalar() { // a scalar would be parsed while it may change
		takeReads = func(reads []engine.OptimisticRead) { takeUnvalidated(d, reads) }
	}
	values, err := d.finish(mget(ctx, bridge.Target(db), keys, d.take, takeReads))
	if len(d.batch.gaps) > 0 {
		err = withErrorKey(err, keys[d.batch.gaps[0]])
	}
	return values, err
}

// mget passes the values of the keys to take. If takeReads is not nil, it may pass them to that function instead, which
// saves a copy. takeReads must only copy the values, and take is still called if they prove inconsistent.
func mget(
	ctx context.Context, at *command.Target, keys []string, take func([][]byte) error, takeReads func([]engine.OptimisticRead),
) error {
	if len(keys) == 0 {
		return ctx.Err()
	}
	m := newMultiKey(len(keys))
	defer m.free()
	for i, k := range keys {
		m.setKey(i, unsafeBytes(k), at.DB)
	}
	if at.Remote != nil {
		if at.SpansCopies(m.keys) {
			values, err := getEach(ctx, at, keys)
			if err != nil {
				return err
			}
			return take(values)
		}
		if len(keys) == 1 || at.LocalShards() == nil {
			at = at.ForKey(keys[0])
		}
	}
	if at.Tx == nil {
		if handled, err := mgetFast(ctx, at.Engine, m, take, takeReads); handled {
			return err
		}
	}
	return command.DoKeys(ctx, at, command.MGet, m.keys, command.KeysArgs{Keys: m.keys}, take)
}

// getEach reads one key at a time, and returns copies of the values.
func getEach(ctx context.Context, at *command.Target, keys []string) ([][]byte, error) {
	values := make([][]byte, 0, len(keys))
	var value []byte
	take := func(parts [][]byte) error {
		value = bytes.Clone(parts[0])
		return nil
	}
	for i := range keys {
		if err := mget(ctx, at, keys[i:i+1], take, nil); err != nil {
			return nil, err
		}
		values = append(values, value)
	}
	return values, nil
}

// SetMany atomically sets several keys, overwriting values of any type and removing their TTLs. On a cluster, the
// write is atomic only per hash slot. O(n).
//
// Redis: MSET
func SetMany[T any](ctx context.Context, db store.DB, pairs ...Pair[string, T]) error {
	return SetManyWith(ctx, db, nil, Expiry{}, pairs...)
}

// SetManyWith is like SetMany, but uses a custom codec and gives each key the expiration e, in the same atomic write. A
// nil codec means the default encoding. O(n).
//
//	err := types.SetManyWith(ctx, s, types.JSON[User]{}, types.After(time.Hour), pairs...)
//
// Redis: MSET, MSETEX, SET
func SetManyWith[T any](ctx context.Context, db store.DB, custom Codec[T], e Expiry, pairs ...Pair[string, T]) error {
	_, err := mset(ctx, db, encodeKeyValues(codecFor(custom), pairs), SetOptions{Expiry: e})
	return err
}

// SetManyIfAbsent is like SetMany, but does nothing and returns false if any of the keys exists. O(n).
//
// Redis: MSETNX
func SetManyIfAbsent[T any](ctx context.Context, db store.DB, pairs ...Pair[string, T]) (written bool, err error) {
	return mset(ctx, db, encodeKeyValues(codecFor[T](nil), pairs), SetOptions{If: IfAbsent})
}

// encodeKeyValues encodes keys and their values as alternating parts.
func encodeKeyValues[T any](c codec, pairs []Pair[string, T]) *operands {
	o := newBatchOperands(2 * len(pairs))
	for _, p := range pairs {
		c.key = p.Key
		o.addPart(unsafeBytes(p.Key))
		addValue(o, c, p.Value)
	}
	return o
}

// mset runs MSET, or MSETNX if o.If is IfAbsent.
func mset(ctx context.Context, db store.DB, pairs *operands, o SetOptions) (written bool, err error) {
	defer pairs.free()
	if pairs.err != nil {
		return false, pairs.err
	}
	at := bridge.Target(db)
	n := len(pairs.parts) / 2
	if n == 0 && at.Remote != nil { // a server would reject the empty command
		return true, nil
	}
	m := newMultiKey(n)
	defer m.free()
	m.pairs = reserve(m.pairs, n)[:n]
	for i := range n {
		m.setKey(i, pairs.parts[2*i], at.DB)
		m.pairs[i].Key = m.keys[i]
		m.pairs[i].Value = pairs.parts[2*i+1]
	}
	if at.Tx == nil && at.Remote == nil && o.If == Always && o.Expiry.ttl.Unit == command.NoTTL {
		call := at.Engine.StartFastWrite()
		if point, ok := at.Engine.SetManyFast(ctx, m.pairs, 0); ok {
			err := at.Engine.FinishFastWrite(ctx, call, &m.keys[0], point)
			return err == nil, command.WithKeys(err, m.keys...)
		}
	}
	a := command.MSetArgs{Pairs: m.pairs, TTL: o.Expiry.ttl}
	if o.If != IfAbsent {
		_, err = command.ValueKeys(ctx, at, command.MSet, m.keys, a)
		return err == nil, err
	}
	written, err = command.ValueKeys(ctx, at, command.MSetNX, m.keys, a)
	if n == 0 {
		written = err == nil
	}
	return written, err
}
