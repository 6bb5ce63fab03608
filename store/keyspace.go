package store

import (
	"context"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// keyspace implements the operations on keys of any type in one database. Store, Tx and TxView embed it.
type keyspace struct{ dbRef }

func keyspaceOf(t *command.Target) keyspace { return keyspace{bridge.NewDBRef(t)} }

func (k keyspace) target() *command.Target { return bridge.Target(k.dbRef) }

func (k keyspace) key(name string) engine.Key { return engine.StringKey(name).In(k.target().DB) }

func (k keyspace) keys(names []string) []engine.Key {
	list := make([]engine.Key, len(names))
	for i, n := range names {
		list[i] = k.key(n)
	}
	return list
}

// Delete deletes the keys and returns the number that existed. O(1) per key.
//
// Redis: DEL, UNLINK
func (k keyspace) Delete(ctx context.Context, keys ...string) (int64, error) {
	return k.count(ctx, command.Del, keys)
}

// Exists returns how many of the keys exist. A key that is listed twice counts twice. O(1) per key.
//
// Redis: EXISTS
func (k keyspace) Exists(ctx context.Context, keys ...string) (int64, error) {
	return k.count(ctx, command.Exists, keys)
}

// Touch marks the keys as recently used, for eviction, and returns how many of them exist. O(1) per key.
//
// Redis: TOUCH
func (k keyspace) Touch(ctx context.Context, keys ...string) (int64, error) {
	return k.count(ctx, command.Touch, keys)
}

func (k keyspace) count(ctx context.Context, row *command.Def[command.KeysArgs, int64], names []string) (int64, error) {
	if len(names) == 0 {
		return 0, ctx.Err()
	}
	keys := k.keys(names)
	return command.ValueKeys(ctx, k.target(), row, keys, command.KeysArgs{Keys: keys})
}

// Rename renames src to dst and keeps its TTL. It overwrites an existing dst. It returns ErrNoSuchKey if src does
// not exist. O(1).
//
// Redis: RENAME
func (k keyspace) Rename(ctx context.Context, src, dst string) error {
	a := command.RenameArgs{Src: k.key(src), Dst: k.key(dst)}
	_, err := command.ValueKeys(ctx, k.target(), command.Rename, []engine.Key{a.Src, a.Dst}, a)
	return err
}

// RenameIfAbsent is like Rename, but does nothing and returns false if dst exists. O(1).
//
// Redis: RENAMENX
func (k keyspace) RenameIfAbsent(ctx context.Context, src, dst string) (bool, error) {
	a := command.RenameArgs{Src: k.key(src), Dst: k.key(dst)}
	return command.ValueKeys(ctx, k.target(), command.RenameNX, []engine.Key{a.Src, a.Dst}, a)
}

// Copy copies the value and TTL of src to dst. It does nothing and returns false if src does not exist or dst
// exists. O(n) in the number of elements.
//
// Redis: COPY
func (k keyspace) Copy(ctx context.Context, src, dst string) (bool, error) {
	return k.copy(ctx, src, dst, k.target().DB, false)
}

// CopyOver is like Copy, but overwrites an existing dst.
//
// Redis: COPY REPLACE
func (k keyspace) CopyOver(ctx context.Context, src, dst string) (bool, error) {
	return k.copy(ctx, src, dst, k.target().DB, true)
}

// CopyTo is like Copy, but dst is in database db.
//
// Redis: COPY DB
func (k keyspace) CopyTo(ctx context.Context, src string, db int, dst string) (bool, error) {
	return k.copy(ctx, src, dst, db, false)
}

func (k keyspace) copy(ctx context.Context, src, dst string, db int, replace bool) (bool, error) {
	a := command.CopyArgs{Src: k.key(src), Dst: k.key(dst), DB: int64(db), HasDB: db != k.target().DB, Replace: replace}
	return command.ValueKeys(ctx, k.target(), command.Copy, []engine.Key{a.Src, a.Dst}, a)
}

// Move moves a key to database db. It does nothing and returns false if the key does not exist in this database, or
// already exists in db. O(1).
//
// Redis: MOVE
func (k keyspace) Move(ctx context.Context, key string, db int) (bool, error) {
	a := command.MoveKeyArgs{Key: k.key(key), DB: int64(db)}
	return command.Value(ctx, k.target(), command.Move, a.Key, a)
}

// Len returns the number of keys in the database, including expired keys that have not been deleted yet. O(1).
//
// Redis: DBSIZE
func (k keyspace) Len(ctx context.Context) (int64, error) {
	if shards := k.target().LocalShards(); shards != nil {
		return localShards(shards).len(ctx)
	}
	return command.ValueKeys(ctx, k.target(), command.DBSize, nil, command.DBArgs{DB: k.target().DB})
}

// Flush deletes every key of the database. It briefly locks the whole store. O(1).
//
// Redis: FLUSHDB
func (k keyspace) Flush(ctx context.Context) error {
	return k.flush(ctx, command.FlushDB, command.FlushArgs{DB: k.target().DB})
}

// FlushAll deletes every key of every database. It briefly locks the whole store. O(1).
//
// Redis: FLUSHALL
func (k keyspace) FlushAll(ctx context.Context) error {
	return k.flush(ctx, command.FlushAll, command.FlushArgs{DB: k.target().DB})
}

func (k keyspace) flush(ctx context.Context, row *command.Def[command.FlushArgs, reply.None], a command.FlushArgs) error {
	_, err := command.ValueKeys(ctx, k.target(), row, nil, a)
	return err
}

// SwapDB swaps the contents of databases a and b. Handles and clients of one database then see the keys of the
// other. O(1).
//
// Redis: SWAPDB
func (k keyspace) SwapDB(ctx context.Context, a, b int) error {
	_, err := command.ValueKeys(ctx, k.target(), command.SwapDB, nil, command.SwapArgs{A: int64(a), B: int64(b)})
	return err
}
