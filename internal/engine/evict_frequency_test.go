package engine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// frequencyOf returns the access frequency of k and reports whether the key exists.
func frequencyOf(t testing.TB, e *Engine, k Key) (n int, ok bool) {
	change(t, e, func(tx *Tx) error {
		ent, err := tx.LookupNoEffects(k)
		if ent != nil {
			n, ok = int(tx.Freq(ent)), true
		}
		return err
	})
	return n, ok
}

// newTinyLFUEngine returns a single-stripe engine with the TinyLFU policy and the given number of keys, each
// accessed once.
func newTinyLFUEngine(t testing.TB, keys int) *Engine {
	e := newEngine(t, Options{Stripes: 1, Seed: 1})
	e.Configure(func(c *Config) { c.Policy = AllKeysTinyLFU })
	for i := range keys {
		put(t, e, fmt.Sprintf("key%04d", i))
	}
	return e
}

// use looks up k the given number of times.
func use(t testing.TB, e *Engine, k Key, times int) {
	for range times {
		require.True(t, func() (found bool) {
			change(t, e, func(tx *Tx) error {
				ent, err := tx.Lookup(k)
				found = ent != nil
				return err
			})
			return found
		}())
	}
}

// TestEvictedKeyRegainsFrequency checks that a recreated key inherits its ghost's frequency, and that a deleted key
// leaves no ghost.
func TestEvictedKeyRegainsFrequency(t *testing.T) {
	e := newTinyLFUEngine(t, 1)
	k := key("key0000")
	use(t, e, k, 6)
	e.Configure(func(c *Config) { c.MaxMemory = minEntrySize })
	require.NoError(t, e.Evict())
	require.False(t, exists(t, e, k))
	e.Configure(func(c *Config) { c.MaxMemory = 0 })
	put(t, e, "key0000")
	n, _ := frequencyOf(t, e, k)
	require.Equal(t, 8, n, "expected 8 accesses: the first write, six reads and the second write")
	change(t, e, func(tx *Tx) error { _, err := tx.Delete(k); return err })
	put(t, e, "key0000")
	n, _ = frequencyOf(t, e, k)
	require.Equal(t, 1, n, "a ghost must be used only once, and a deleted key must leave no ghost")
}

// TestFrequencyDecays checks that an unused key's frequency halves every 32 turnovers. Time is measured in keys
// added.
func TestFrequencyDecays(t *testing.T) {
	e := newTinyLFUEngine(t, 100)
	use(t, e, key("key0000"), 99)
	n, _ := frequencyOf(t, e, key("key0000"))
	require.InDelta(t, 100, n, 1)
	use(t, e, key("key0001"), 300)
	turn := func(times int) {
		for range times {
			e.Config().frequencies[0].Added(100)
		}
	}
	turn(100 * 32)
	n, _ = frequencyOf(t, e, key("key0000"))
	require.Equal(t, 50, n, "the frequency must be halved after 32 turnovers")
	turn(100 * 32 * 2)
	n, _ = frequencyOf(t, e, key("key0000"))
	require.Equal(t, 12, n)
	n, _ = frequencyOf(t, e, key("key0001"))
	require.Equal(t, 255/8, n, "the frequency must saturate at 255 before it decays")
}

// TestOtherPoliciesDropFrequencies checks that switching away from TinyLFU discards its state, and that a later
// fork has none.
func TestOtherPoliciesDropFrequencies(t *testing.T) {
	e := newTinyLFUEngine(t, 10)
	require.NotNil(t, e.Config().frequencies)
	e.Configure(func(c *Config) { c.Policy = AllKeysLFU })
	require.Nil(t, e.Config().frequencies)
	fork := e.Fork(e.Clock())
	defer fork.Close()
	require.Nil(t, fork.Config().frequencies)
}

func TestForkHasOwnFrequencies(t *testing.T) {
	e := newTinyLFUEngine(t, 10)
	fork := e.Fork(e.Clock())
	defer fork.Close()
	require.NotSame(t, &e.Config().frequencies[0], &fork.Config().frequencies[0])
	use(t, e, key("key0001"), 10)
	n, _ := frequencyOf(t, fork, key("key0001"))
	require.Equal(t, 1, n)
}

func TestAccessDecaysBeforeIncrement(t *testing.T) {
	e := newTinyLFUEngine(t, 1)
	use(t, e, key("key0000"), 99)
	for range 32 {
		e.Config().frequencies[0].Added(1)
	}
	use(t, e, key("key0000"), 1)
	n, _ := frequencyOf(t, e, key("key0000"))
	require.Equal(t, 51, n)
}
