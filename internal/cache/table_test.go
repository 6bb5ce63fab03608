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
	tb := newTable[int, int](64)
	for k := range n {
		tb.add(&Entry[int, int]{Key: k, hash: hash})
	}
	for k := range n {
		e, at := tb.find(hash, &k)
		require.Equal(t, k, e.Key)
		tb.remove(hash, at)
		e, _ = tb.find(hash, &k)
		require.Nil(t, e)
	}
	require.Zero(t, tb.groups[10].tags.Load())
}

func TestTablesShrink(t *testing.T) {
	c := New(newHost(t), Options[int, int]{})
	for k := range 10_000 {
		require.NoError(t, c.Set(k, k, time.Hour))
	}
	for k := range 10_000 {
		require.True(t, c.Delete(k))
	}
	for i := range c.shards {
		require.Len(t, c.shards[i].table.Load().groups, 1)
	}
}

// TestReadsNeedNoLock calls Get while holding the policy and shard locks. It deadlocks if Get takes either.
func TestReadsNeedNoLock(t *testing.T) {
	c := New(newHost(t), Options[int, int]{MaxEntries: 1})
	require.NoError(t, c.Set(2, 7, time.Hour))
	require.NoError(t, c.Set(1, 7, time.Hour))
	c.policies[0].Lock()
	defer c.policies[0].Unlock()
	c.shards[0].Lock()
	defer c.shards[0].Unlock()
	for k, want := range []Origin{Miss, Fresh} {
		_, from, err := c.Get(t.Context(), k, nil)
		require.NoError(t, err)
		require.Equal(t, want, from)
	}
}
