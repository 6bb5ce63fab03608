package store

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/command"
)

// Errors returned by RestoreKey.
var (
	// ErrKeyExists is returned when the key already exists.
	ErrKeyExists error = command.ErrBusyKey
	// ErrPayload is returned when the payload has a wrong checksum or comes from a newer version of Redis.
	ErrPayload error = command.ErrPayload
	// ErrBadPayload is returned when the payload has a valid checksum, but its value is malformed or of an
	// unsupported type.
	ErrBadPayload error = command.ErrBadPayload
)

// DumpKey serializes the value of a key, without its TTL. ok is false if the key does not exist. O(n) in the number
// of elements.
//
// RestoreKey accepts the payload, and so does Redis 5.0 or later. A stream needs Redis 7.0, a stream with consumers
// 7.2, and a hash with field TTLs 7.4.
//
// Redis: DUMP
func (k keyspace) DumpKey(ctx context.Context, key string) (payload []byte, ok bool, err error) {
	a := command.KeyArgs{Key: k.key(key)}
	payload, err = command.Value(ctx, k.target(), command.Dump, a.Key, a)
	return payload, payload != nil, err
}

// RestoreOptions configure RestoreKey. The zero value creates a key without a TTL, and fails if the key exists.
type RestoreOptions struct {
	Deadline time.Time     // expiration time, or zero for none; if it is in the past, no key is created
	Replace  bool          // overwrite an existing key
	Idle     time.Duration // initial idle time, for an LRU eviction policy
	Freq     uint8         // initial access frequency, for an LFU eviction policy; 0 means that of a new key
}

// RestoreKey creates a key from a payload returned by DumpKey, or by DUMP of Redis or Valkey. It can return
// ErrKeyExists, ErrPayload or ErrBadPayload. O(n) in the number of elements.
//
// Redis: RESTORE
func (k keyspace) RestoreKey(ctx context.Context, key string, payload []byte, o RestoreOptions) error {
	a := command.RestoreArgs{
		Key: k.key(key), Payload: payload, Replace: o.Replace, AbsTTL: true,
		HasIdle: o.Idle > 0, Idle: int64(o.Idle / time.Second), HasFreq: o.Freq > 0 && o.Idle <= 0, Freq: int64(o.Freq),
	}
	if !o.Deadline.IsZero() {
		a.TTL = max(o.Deadline.UnixMilli(), 1)
	}
	_, err := command.Value(ctx, k.target(), command.Restore, a.Key, a)
	return err
}
