package types

import (
	"context"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// handle is the common part of all handles: the target, and the key with its precomputed hash. Its methods operate
// on a key of any type. Handles are often created per call, so a handle has four words, which are passed in
// registers; five would go through memory.
type handle struct {
	tgt  *command.Target
	name *byte  // the first byte of the key
	size uint64 // the key's length in the low bits, and the codec descriptions from codecShift up
	hash uint64
}

// codecShift leaves 48 bits for the length of a key.
const codecShift = 48

func open(db store.DB, key string, codecs uint64) handle {
	return handle{bridge.Target(db).ForKey(key), unsafe.StringData(key), uint64(len(key)) | codecs<<codecShift, engine.HashString(key)}
}

// in returns a copy of the handle that operates on tx, with the same codecs.
func (h handle) in(tx store.DB) handle {
	own := h.customCodecs()
	if h.tgt = bridge.Target(tx); own != nil {
		return h.withCodecs(own)
	}
	return h
}

// as returns a copy of the handle for values of another type. codecs describes that type's codecs, in the form that
// codecBits returns.
func (h handle) as(codecs uint64) handle {
	h.size = h.size&(1<<codecShift-1) | codecs<<codecShift
	return h
}

// Key returns the name of the handle's key.
func (h handle) Key() string { return unsafe.String(h.name, h.size&(1<<codecShift-1)) }

// key returns the handle's key in the engine's form.
func (h *handle) key() engine.Key {
	k := engine.Key{B: unsafe.Slice(h.name, h.size&(1<<codecShift-1)), Hash: h.hash}
	if h.tgt != nil { // nil for a zero handle that is passed to another handle's method
		k.DB = h.tgt.DB
	}
	return k
}

// keyAt stores the handle's key in k and returns k. Fast paths use it because it does not copy the struct, as key does.
func (h *handle) keyAt(k *engine.Key) *engine.Key {
	k.B, k.Hash, k.DB = unsafe.Slice(h.name, h.size&(1<<codecShift-1)), h.hash, h.tgt.DB
	return k
}

// Delete deletes the key and reports whether it existed. O(1).
//
// Redis: DEL
func (h handle) Delete(ctx context.Context) (bool, error) {
	if h.tgt.Tx == nil {
		call := h.tgt.Engine.StartFastWrite()
		if was, m, ok := h.tgt.Engine.DeleteFast(ctx, h.keyAt(new(engine.Key))); ok {
			return was, h.finishWrite(ctx, call, m)
		}
	}
	n, err := command.Value(ctx, h.tgt, command.Del, h.key(), command.KeysArgs{Keys: []engine.Key{h.key()}})
	return n > 0, err
}

// Exists reports whether the key exists. O(1).
//
// Redis: EXISTS
func (h handle) Exists(ctx context.Context) (bool, error) {
	n, err := command.Value(ctx, h.tgt, command.Exists, h.key(), command.KeysArgs{Keys: []engine.Key{h.key()}})
	return n > 0, err
}

// Expire sets the TTL of the key to d, as [store.Store.Expire] does. O(1).
//
// Redis: EXPIRE, PEXPIRE
func (h handle) Expire(ctx context.Context, d time.Duration, conds ...store.When) (bool, error) {
	return command.ExpireAfter(ctx, h.tgt, h.key(), d, conds)
}

// ExpireAt sets the expiration time of the key to t, as [store.Store.ExpireAt] does. O(1).
//
// Redis: EXPIREAT, PEXPIREAT
func (h handle) ExpireAt(ctx context.Context, t time.Time, conds ...store.When) (bool, error) {
	return command.ExpireAtTime(ctx, h.tgt, h.key(), t, conds)
}

// Persist removes the TTL of the key. It returns false if the key does not exist or has no TTL. O(1).
//
// Redis: PERSIST
func (h handle) Persist(ctx context.Context) (bool, error) {
	return command.Value(ctx, h.tgt, command.Persist, h.key(), command.KeyArgs{Key: h.key()})
}

// TTL returns the remaining time to live of the key. ok is false if the key does not exist or has no TTL. O(1).
//
// Redis: PTTL
func (h handle) TTL(ctx context.Context) (d time.Duration, ok bool, err error) {
	ms, err := command.Value(ctx, h.tgt, command.PTTL, h.key(), command.KeyArgs{Key: h.key()})
	if err != nil || ms < 0 {
		return 0, false, err
	}
	return command.DurationOf(ms), true, nil
}
