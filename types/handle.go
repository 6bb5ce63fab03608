package types

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// The compiler compiles all methods of a generic type again in every package that can reach the type, together with
// the generic code that they call. A method of a typed handle therefore only converts values:
//
//	func (s Set[T]) Move(ctx context.Context, dst Set[T], v T) (bool, error) {
//		return smove(ctx, &s.raw, &dst.raw, encode(codecOf[T](&s.raw), v))
//	}
//
// All other work is in a function without type parameters, which is usually named after its Redis command. Only
// the fast paths of the most frequent calls are partly generic, where another call would be measurable.

// handle is embedded in the typed handles, and has the methods that apply to a key of any type. It must have no
// unexported methods, because the compiler generates wrappers for each promoted method in each instantiation.
type handle struct{ raw rawHandle }

// Key returns the name of the handle's key.
func (h handle) Key() string { return h.raw.name() }

// Delete deletes the key and reports whether it existed. O(1).
//
// Redis: DEL
func (h handle) Delete(ctx context.Context) (bool, error) {
	if h.raw.tgt.Tx == nil {
		call := h.raw.tgt.Engine.StartFastWrite()
		if was, m, ok := h.raw.tgt.Engine.DeleteFast(ctx, h.raw.keyAt(new(engine.Key))); ok {
			return was, h.raw.finishWrite(ctx, call, m)
		}
	}
	n, err := command.Value(ctx, h.raw.tgt, command.Del, h.raw.key(), command.KeysArgs{Keys: []engine.Key{h.raw.key()}})
	return n > 0, err
}

// Exists reports whether the key exists. O(1).
//
// Redis: EXISTS
func (h handle) Exists(ctx context.Context) (bool, error) {
	n, err := command.Value(ctx, h.raw.tgt, command.Exists, h.raw.key(), command.KeysArgs{Keys: []engine.Key{h.raw.key()}})
	return n > 0, err
}

// Expire sets the TTL of the key to d, as [store.Store.Expire] does. O(1).
//
// Redis: EXPIRE, PEXPIRE
func (h handle) Expire(ctx context.Context, d time.Duration, conds ...store.When) (bool, error) {
	return command.ExpireAfter(ctx, h.raw.tgt, h.raw.key(), d, conds)
}

// ExpireAt sets the expiration time of the key to t, as [store.Store.ExpireAt] does. O(1).
//
// Redis: EXPIREAT, PEXPIREAT
func (h handle) ExpireAt(ctx context.Context, t time.Time, conds ...store.When) (bool, error) {
	return command.ExpireAtTime(ctx, h.raw.tgt, h.raw.key(), t, conds)
}

// Persist removes the TTL of the key. It returns false if the key does not exist or has no TTL. O(1).
//
// Redis: PERSIST
func (h handle) Persist(ctx context.Context) (bool, error) {
	return command.Value(ctx, h.raw.tgt, command.Persist, h.raw.key(), command.KeyArgs{Key: h.raw.key()})
}

// TTL returns the remaining time to live of the key, which is at least a millisecond. ok is false if the key does not
// exist or has no TTL. O(1).
//
// Redis: PTTL
func (h handle) TTL(ctx context.Context) (d time.Duration, ok bool, err error) {
	ms, err := command.Value(ctx, h.raw.tgt, command.PTTL, h.raw.key(), command.KeyArgs{Key: h.raw.key()})
	if err != nil || ms < 0 {
		return 0, false, err
	}
	return command.RemainingTTL(ms), true, nil
}
