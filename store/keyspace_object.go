package store

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/command"
)

// MemoryUsage returns the accounted size of a key and its value, in bytes. ok is false if the key does not exist.
// O(1).
//
// Redis: MEMORY USAGE
func (k keyspace) MemoryUsage(ctx context.Context, key string) (bytes int64, ok bool, err error) {
	a := command.UsageArgs{Key: k.key(key)}
	n, err := command.Value(ctx, k.target(), command.MemoryUsage, a.Key, a)
	return n.N, n.OK, err
}

// Encoding returns Redis's name for the internal encoding of a key's value, such as "listpack", "intset" or
// "hashtable". ok is false if the key does not exist. O(1).
//
// Redis: OBJECT ENCODING
func (k keyspace) Encoding(ctx context.Context, key string) (name string, ok bool, err error) {
	a := command.KeyArgs{Key: k.key(key)}
	err = command.Do(ctx, k.target(), command.ObjectEncoding, a.Key, a, func(b []byte) error {
		name = string(b)
		ok = b != nil
		return nil
	})
	return name, ok, err
}

// IdleTime returns the time since a key was last accessed, in whole seconds. ok is false if the key does not exist.
// Under an LFU or TinyLFU policy it returns an error. O(1).
//
// Typed calls record access times only under an LRU policy, because reading the clock is costly; the commands of
// Redis clients always record them. Under NoEviction, VolatileTTL and the random policies, the idle time is
// therefore 0 for a key that no Redis client has accessed.
//
// Redis: OBJECT IDLETIME
func (k keyspace) IdleTime(ctx context.Context, key string) (d time.Duration, ok bool, err error) {
	a := command.KeyArgs{Key: k.key(key)}
	n, err := command.Value(ctx, k.target(), command.ObjectIdleTime, a.Key, a)
	return time.Duration(n.N) * time.Second, n.OK, err
}

// Frequency returns the logarithmic access counter of a key, from 0 to 255. ok is false if the key does not exist.
// It returns an error unless the eviction policy is LFU or TinyLFU. O(1).
//
// Redis: OBJECT FREQ
func (k keyspace) Frequency(ctx context.Context, key string) (n int, ok bool, err error) {
	a := command.KeyArgs{Key: k.key(key)}
	f, err := command.Value(ctx, k.target(), command.ObjectFreq, a.Key, a)
	return int(f.N), f.OK, err
}
