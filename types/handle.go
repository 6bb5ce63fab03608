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

// handle is what every handle is made of: where it works, and its key with the hash computed
// once. Its methods are about the key, whatever its type. Handles are made on the fly: four words
// are handed on in registers, five would go through memory each time.
type handle struct {
	tgt  *command.Target
	name *byte  // the key's first
	size uint64 // of the key, and from codecShift on the forms of its codecs
	hash uint64
}

// codecShift leaves 48 bits for the length of a key.
const codecShift = 48

func open(db store.DB, key string, codecs uint64) handle {
	return handle{bridge.Target(db), unsafe.StringData(key), uint64(len(key)) | codecs<<codecShift, engine.HashString(key)}
}

// in is the same handle inside a transaction.
func (h handle) in(tx store.DB) handle {
	own := h.customCodecs()
	if h.tgt = bridge.Target(tx); own != nil {
		return h.withCodecs(own)
	}
	return h
}

// as is the same handle for values of another type.
func (h handle) as(codecs uint64) handle {
	h.size = h.size&(1<<codecShift-1) | codecs<<codecShift
	return h
}

// Key is the name of the handle's key.
func (h handle) Key() string { return unsafe.String(h.name, h.size&(1<<codecShift-1)) }

// key is the same for the engine.
func (h *handle) key() engine.Key {
	k := engine.Key{B: unsafe.Slice(h.name, h.size&(1<<codecShift-1)), Hash: h.hash}
	if h.tgt != nil { // as it is for the zero handle, the key of another's call
		k.DB = h.tgt.DB
	}
	return k
}

// Delete deletes the key and reports whether it was there. O(1).
//
// Redis: DEL
func (h handle) Delete(ctx context.Context) (bool, error) {
	if k := h.key(); h.tgt.Tx == nil {
		if was, ok := h.tgt.Engine.DeleteFast(ctx, &k); ok {
			return was, nil
		}
	}
	n, err := command.Value(ctx, h.tgt, command.Del, h.key(), command.KeysArgs{Keys: []engine.Key{h.key()}})
	return n > 0, err
}

// Exists reports whether the key is there. O(1).
//
// Redis: EXISTS
func (h handle) Exists(ctx context.Context) (bool, error) {
	n, err := command.Value(ctx, h.tgt, command.Exists, h.key(), command.KeysArgs{Keys: []engine.Key{h.key()}})
	return n > 0, err
}

// Expire makes the key expire after d, see store.Store.Expire. O(1).
//
// Redis: EXPIRE, PEXPIRE
func (h handle) Expire(ctx context.Context, d time.Duration, conds ...store.When) (bool, error) {
	return command.ExpireAfter(ctx, h.tgt, h.key(), d, conds)
}

// ExpireAt makes the key expire at a time, see store.Store.ExpireAt. O(1).
//
// Redis: EXPIREAT, PEXPIREAT
func (h handle) ExpireAt(ctx context.Context, t time.Time, conds ...store.When) (bool, error) {
	return command.ExpireAtTime(ctx, h.tgt, h.key(), t, conds)
}

// Persist makes the key live for ever. It reports false if it is missing or does
// so already. O(1).
//
// Redis: PERSIST
func (h handle) Persist(ctx context.Context) (bool, error) {
	return command.Value(ctx, h.tgt, command.Persist, h.key(), command.KeyArgs{Key: h.key()})
}

// TTL is how long the key has to live; ok is false if it is missing or lives for
// ever. O(1).
//
// Redis: PTTL
func (h handle) TTL(ctx context.Context) (d time.Duration, ok bool, err error) {
	ms, err := command.Value(ctx, h.tgt, command.PTTL, h.key(), command.KeyArgs{Key: h.key()})
	if err != nil || ms < 0 {
		return 0, false, err
	}
	return command.DurationOf(ms), true, nil
}
