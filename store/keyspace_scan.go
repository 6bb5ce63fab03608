package store

import (
	"context"
	"iter"
	"slices"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/ds/short"
)

// A Type is the type of a key's value, as Redis names it.
type Type string

// The types of values.
const (
	NoType     Type = "none"      // the key does not exist
	StringType Type = "string"    // types.String and types.Counter
	ListType   Type = "list"      // types.List
	SetType    Type = "set"       // types.Set
	ZSetType   Type = "zset"      // types.ZSet
	HashType   Type = "hash"      // types.Hash
	StreamType Type = "stream"    // types.Stream
	JSONType   Type = "ReJSON-RL" // types.Document
	BloomType  Type = "MBbloom--" // types.BloomFilter
)

// Type returns the type of a key's value, or NoType if the key does not exist. O(1).
//
// Redis: TYPE
func (k keyspace) Type(ctx context.Context, key string) (Type, error) {
	a := command.KeyArgs{Key: k.key(key)}
	t, err := command.Value(ctx, k.target(), command.Type, a.Key, a)
	return Type(t), err
}

// Keys returns the keys that match a glob pattern, in unspecified order. In a pattern, * matches any sequence of
// bytes, ? any one byte, [a-z] a byte in the class and [^a] a byte outside it, and \ escapes the next byte. Keys
// locks the whole store while it examines every key; Scan does not. O(n).
//
// Do not build a pattern from a name or other text, which may contain these characters. Use the literal
// ScanOptions.Prefix instead.
//
// Redis: KEYS
func (k keyspace) Keys(ctx context.Context, pattern string) (keys []string, err error) {
	if shards := k.target().LocalShards(); shards != nil {
		return localShards(shards).keys(ctx, pattern)
	}
	err = command.DoKeys(ctx, k.target(), command.Keys, nil, command.PatternArgs{DB: k.target().DB, Pattern: []byte(pattern)}, func(found [][]byte) error {
		keys = copyKeys(found)
		return nil
	})
	return keys, err
}

// copyKeys returns copies of keys, of which short ones share allocations.
func copyKeys(keys [][]byte) []string {
	var arena short.Arena
	copies := make([]string, len(keys))
	for i, b := range keys {
		copies[i] = arena.String(b, len(b)*min(len(keys)-i, short.MaxShared))
	}
	return copies
}

// ScanOptions select the keys that Scan yields. A key must satisfy all of Prefix, Match and Type. The zero value
// selects all keys.
type ScanOptions struct {
	Match string // a glob pattern, as for Keys; the default is all keys
	Type  Type   // the type of the values; the default is all types
	Batch int    // roughly how many keys are examined per lock acquisition, unless they are long; the default is 64

	// Prefix selects the keys that begin with it. It is literal: *, ?, [ and \ are ordinary bytes. Match still applies
	// to the whole key. A scan with a prefix examines every key of the database, so it is O(n) and unordered too;
	// package types/table has ordered listing. The default is all keys.
	Prefix string
}

// Scan returns an iterator over the keys of the database, in unspecified order. It reads them in batches, and holds
// no lock while the loop body runs. A key that exists throughout the scan is yielded exactly once. A key that is
// added or deleted during the scan may or may not be yielded. An error ends the iteration. O(n) for a full scan.
//
// A remote store or a cluster may yield a key again after a reconnection, a failover or a slot migration. A Redis
// server may also repeat keys when its hash table shrinks.
//
// Redis: SCAN
func (k keyspace) Scan(ctx context.Context, o ScanOptions) iter.Seq2[string, error] {
	a := command.ScanArgs{DB: k.target().DB, Count: int64(o.Batch), HasCount: true, Match: []byte(o.Match), HasMatch: o.Match != "",
		Type: []byte(o.Type), HasTyp: o.Type != ""}
	if o.Batch <= 0 {
		a.Count = 64
	}

	// SCAN takes only one pattern. If the prefix needs it, Match is applied to the results.
	var filter []byte
	if o.Prefix != "" {
		filter = a.Match
		a.Match = glob.Prefix(o.Prefix)
		a.HasMatch = true
	}
	return func(yield func(string, error) bool) {
		if k.target().Remote == nil || k.target().Tx != nil {
			scanOne(ctx, k.target(), a, filter, yield)
			return
		}
		for shard, err := range k.target().Remote.Shards(ctx) {
			if err != nil {
				yield("", err)
				return
			}
			a := a
			a.Remote = &command.RemoteScan{Tracer: k.target().Handles.Tracer()}
			if !scanOne(ctx, &command.Target{DB: k.target().DB, Remote: shard}, a, filter, yield) {
				return
			}
		}
	}
}

// scanOne yields the keys of one engine or remote shard that also match the pattern filter, unless that is empty. It
// reports whether the iteration should continue.
func scanOne(ctx context.Context, at *command.Target, a command.ScanArgs, filter []byte, yield func(string, error) bool) bool {
	for {
		var keys []string
		var next uint64
		err := command.DoKeys(ctx, at, command.Scan, nil, a, func(page command.Page) error {
			if len(filter) > 0 {
				page.Items = slices.DeleteFunc(page.Items, func(b []byte) bool { return !glob.Match(filter, b) })
			}
			keys = copyKeys(page.Items)
			next = page.Cursor
			return nil
		})
		if err != nil {
			yield("", err)
			return false
		}
		for _, key := range keys {
			if !yield(key, nil) {
				return false
			}
		}
		a.Cursor = next
		if a.Cursor == 0 {
			return true
		}
	}
}

// RandomKey returns a uniformly random key. ok is false if the database is empty. It briefly locks the whole store.
// O(1), plus O(1) for each expired key that it finds and deletes, as in Redis.
//
// Redis: RANDOMKEY
func (k keyspace) RandomKey(ctx context.Context) (key string, ok bool, err error) {
	if shards := k.target().LocalShards(); shards != nil {
		return localShards(shards).randomKey(ctx)
	}
	err = command.DoKeys(ctx, k.target(), command.RandomKey, nil, command.DBArgs{DB: k.target().DB}, func(b []byte) error {
		key = string(b)
		ok = b != nil
		return nil
	})
	return key, ok, err
}
