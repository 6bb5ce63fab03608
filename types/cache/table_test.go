package cache

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestHashCollisions inserts enough keys with one hash to saturate a group's overflow count and wrap around the
// table.
func TestHashCollisions(t *testing.T) {
	const n, hash = 300, 60
	tb := newTable(64)
	for k := range n {
		tb.add(newEntry(new(core), hash, k, k, never, 1))
	}
	for k := range n {
		at := find(tb, hash, k)
		require.Equal(t, k, keyOf[int](at.entry))
		tb.remove(at)
		require.Nil(t, find(tb, hash, k).entry)
	}
	require.Zero(t, tb.groups[10].tags.Load())
}

func TestTablesShrink(t *testing.T) {
	c := newCache(t, Options[int, int]{})
	for k := range 10_000 {
		require.NoError(t, c.Set(t.Context(), k, k, time.Hour))
	}
	for k := range 10_000 {
		require.True(t, deleteLocal(c, k))
	}
	for i := range c.core.shards {
		require.Len(t, c.core.shards[i].table.Load().groups, 1)
	}
}

// TestReadsNeedNoLock calls Get while holding the policy and shard locks. It deadlocks if Get takes either.
func TestReadsNeedNoLock(t *testing.T) {
	c := newCache(t, Options[int, int]{MaxEntries: 1})
	require.NoError(t, c.Set(t.Context(), 2, 7, time.Hour))
	require.NoError(t, c.Set(t.Context(), 1, 7, time.Hour))
	c.core.lockWithPolicy(&c.core.shards[0])
	defer c.core.unlockWithPolicy(&c.core.shards[0])
	for k, want := range []bool{false, true} {
		_, ok, err := c.Get(t.Context(), k)
		require.NoError(t, err)
		require.Equal(t, want, ok)
	}
}
