package bench

import (
	"hash/maphash"
	"sync"
)

// maps is the usual hand-written alternative to Reside: a Go map with a lock, or several such shards selected by
// the key's hash.
type maps[V any] struct {
	copying
	seed   maphash.Seed
	shards []shard[V]
}

type shard[V any] struct {
	sync.RWMutex
	items map[string]V
	_     [64]byte // prevents false sharing
}

func (s *shard[V]) load(key string) (V, bool) {
	s.RLock()
	v, ok := s.items[key]
	s.RUnlock()
	return v, ok
}

// shardCount is a power of two.
const shardCount = 64

func newMaps[V any](shards int, c copying) *maps[V] {
	m := &maps[V]{c, maphash.MakeSeed(), make([]shard[V], shards)}
	for i := range m.shards {
		m.shards[i].items = map[string]V{}
	}
	return m
}

func (m *maps[V]) shardFor(key string) *shard[V] {
	if len(m.shards) == 1 {
		return &m.shards[0]
	}
	return &m.shards[maphash.String(m.seed, key)&(shardCount-1)]
}
