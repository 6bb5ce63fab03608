package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/engine/event"
)

// TestOptimisticReadsRecordAccess checks that an optimistic read updates a key's access stamp as a transaction
// does, under every policy that uses it.
func TestOptimisticReadsRecordAccess(t *testing.T) {
	if !OptimisticReads {
		t.Skip("this build has no optimistic reads")
	}
	for _, policy := range []Policy{AllKeysLRU, AllKeysLFU, AllKeysTinyLFU, VolatileLRU, VolatileLFU, VolatileTinyLFU} {
		t.Run(policy.String(), func(t *testing.T) {
			c := newFakeClock()
			ctx, e := t.Context(), newEngine(t, Options{Clock: c})
			e.Configure(func(c *Config) { c.Policy = policy })
			glanced, found := KeyOf([]byte("glanced")), KeyOf([]byte("found"))
			for _, k := range []Key{glanced, found} {
				tx := e.BeginKey(k)
				require.NoError(t, tx.PutString(k, []byte("value"), 0))
				tx.Commit()
			}
			access := func(k Key) uint32 {
				tx := e.BeginKey(k)
				defer tx.Commit()
				ent, err := tx.LookupNoEffects(k)
				require.NoError(t, err)
				return ent.access
			}
			for _, uses := range []int{1, 10, 3000} {
				c.advance(2 * time.Minute)
				for range uses {
					_, at, version, seen := e.ReadOptimistic(ctx, 0, string(glanced.B), glanced.Hash)
					require.Equal(t, Present, seen)
					_, ok := e.Validate(at, version, seen)
					require.True(t, ok)
					tx := e.BeginKey(found)
					_, err := tx.Lookup(found)
					require.NoError(t, err)
					tx.Commit()
				}
				require.Equal(t, access(found)>>8, access(glanced)>>8, "both paths must record the same access time")
				require.InDelta(t, access(found)&255, access(glanced)&255, 18,
					"both paths must record a similar frequency (the LFU counter is probabilistic)")
			}
		})
	}
}

// TestFastWritesRecordAccess checks that a fast-path write updates a key's access stamp as a transaction does.
func TestFastWritesRecordAccess(t *testing.T) {
	if invariants.Enabled {
		t.Skip("the invariants tag disables the write fast path")
	}
	for _, policy := range []Policy{AllKeysLRU, AllKeysLFU, AllKeysTinyLFU, VolatileLRU, VolatileLFU, VolatileTinyLFU} {
		t.Run(policy.String(), func(t *testing.T) {
			c, k, h, value := newFakeClock(), KeyOf([]byte("key")), KeyOf([]byte("hash")), []byte("value")
			quick, plain := newEngine(t, Options{Clock: c, Stripes: 1}), newEngine(t, Options{Clock: c, Stripes: 1})
			byTx := func(e *Engine) {
				tx := e.BeginKey(k)
				require.NoError(t, tx.PutString(k, value, 0))
				_, err := tx.HashPut(h, value, value)
				require.NoError(t, err)
				tx.Commit()
			}
			for _, e := range []*Engine{quick, plain} {
				e.Configure(func(c *Config) { c.Policy, c.MaxMemory = policy, 1<<30 })
				byTx(e)
			}
			for n := range 3000 {
				if n%1000 == 0 {
					c.advance(2 * time.Minute)
				}
				byTx(plain)
				require.True(t, handled(quick.SetFast(t.Context(), &k, value, 0, 0)))
				change, coll := quick.AcquireWrite(t.Context(), &h, Hash, event.HSet, false, 0)
				require.NotNil(t, coll)
				change.Release()
			}
			for _, key := range []Key{k, h} {
				a, b := plain.stripes[0].lookup(key).access, quick.stripes[0].lookup(key).access
				if !policy.lfu() {
					require.Equal(t, a, b)
				}
				require.Equal(t, a>>8, b>>8, "both paths must record the same access time")
				require.InDelta(t, a&255, b&255, 18,
					"both paths must record a similar frequency (the LFU counter is probabilistic)")
			}
		})
	}
}

// TestOptimisticReadsHonorTTL checks that a string is visible exactly until its expiration time.
func TestOptimisticReadsHonorTTL(t *testing.T) {
	if !OptimisticReads {
		t.Skip("this build has no optimistic reads")
	}
	synctest.Test(t, func(t *testing.T) {
		e, k := New(Options{}), KeyOf([]byte("key"))
		defer e.Close()
		defer e.PauseExpiry()() // otherwise the timer would delete the key
		deadline := e.Now() + 2000
		tx := e.BeginKey(k)
		require.NoError(t, tx.PutString(k, []byte("value"), deadline))
		tx.Commit()
		for e.Now() < deadline+100 {
			_, _, _, seen := e.ReadOptimistic(t.Context(), 0, "key", k.Hash)
			require.Equal(t, e.Now() <= deadline, seen == Present, "%d ms before the expiration time", deadline-e.Now())
			time.Sleep(7 * time.Millisecond)
		}
	})
}

// TestExpiredAfterFreeze checks the fast paths while the cached time is an hour old, as after a pause of the process.
func TestExpiredAfterFreeze(t *testing.T) {
	ctx, e, k := t.Context(), newEngine(t, Options{}), KeyOf([]byte("key"))
	defer e.PauseExpiry()()
	tx := e.BeginKey(k)
	deadline := tx.Now() + 1
	require.NoError(t, tx.PutString(k, []byte("value"), deadline))
	tx.Commit()
	require.Eventually(t, func() bool { return e.Now() > deadline }, 5*time.Minute, time.Millisecond)
	e.cachedNow.Store(deadline - time.Hour.Milliseconds())

	_, _, _, seen := e.ReadOptimistic(ctx, 0, "key", k.Hash)
	require.NotEqual(t, Present, seen)
	l, value, _ := e.AcquireString(ctx, &k, 0, false)
	l.Cancel()
	require.Nil(t, value)
	l, value, _ = e.AcquireString(ctx, &k, 0, true)
	l.Cancel()
	require.Nil(t, value)
	require.True(t, e.millis.Reached(deadline))
}

// TestLockedReadRecordsAccess checks that AcquireString counts hits and updates a key's access stamp as a transaction does.
func TestLockedReadRecordsAccess(t *testing.T) {
	for _, policy := range []Policy{AllKeysLRU, AllKeysLFU, AllKeysTinyLFU} {
		synctest.Test(t, func(t *testing.T) {
			e, fast, slow := newEngine(t, Options{Stripes: 1}), KeyOf([]byte("fast")), KeyOf([]byte("slow"))
			e.Configure(func(c *Config) { c.Policy = policy })
			tx := e.BeginKey(fast)
			require.NoError(t, tx.PutString(fast, []byte("value"), 0))
			require.NoError(t, tx.PutString(slow, []byte("value"), 0))
			tx.Commit()
			time.Sleep(2 * time.Minute)
			for range 3000 {
				l, value, _ := e.AcquireString(t.Context(), &fast, 0, true)
				require.Equal(t, "value", string(value))
				l.Release()
				tx := e.BeginKey(slow)
				_, _ = tx.Lookup(slow)
				tx.Commit()
			}
			want, got := e.stripes[0].lookup(slow).access, e.stripes[0].lookup(fast).access
			require.Equal(t, want>>8, got>>8, "access time under %v", policy)
			require.InDelta(t, want&255, got&255, 18, "frequency under %v", policy)
			require.GreaterOrEqual(t, e.stripes[0].stats.hits, int64(3000))
		})
	}
}

// TestFastPathsRecordOneAccess compares the access field after a fast path with that after a lookup in a transaction.
func TestFastPathsRecordOneAccess(t *testing.T) {
	ctx, value := t.Context(), []byte("value")
	putString := func(tx *Tx, k Key) error { return tx.PutString(k, value, 0) }
	putHash := func(tx *Tx, k Key) error { return errOf(tx.HashPut(k, value, value)) }
	acquire := func(e *Engine, k *Key) bool {
		l, _, ok := e.Acquire(ctx, k, Hash, 0)
		if ok {
			l.Release()
		}
		return ok
	}
	for name, c := range map[string]struct {
		create func(*Tx, Key) error
		access func(*Engine, *Key) bool
	}{
		"Acquire":        {putHash, acquire},
		"shared Acquire": {putHash, func(e *Engine, k *Key) bool { beginSharedRead(t, e, *k).Commit(); return acquire(e, k) }},
		"ExpireFast": {putString, func(e *Engine, k *Key) bool {
			found, _, _ := e.ExpireFast(ctx, k, 1000, 0, func([]byte) {})
			return found
		}},
		"Touch": {putString, func(e *Engine, k *Key) bool {
			c, old, _, ok := e.AcquireSet(ctx, k, 1, 0, 0)
			if ok {
				c.Touch(old)
				c.Release()
			}
			return ok
		}},
	} {
		for _, policy := range []Policy{AllKeysLRU, AllKeysLFU, AllKeysTinyLFU} {
			clock, fast, slow := newFakeClock(), key("fast"), key("slow")
			e := newEngine(t, Options{Clock: clock, Stripes: 1})
			e.Configure(func(c *Config) { c.Policy, c.LFULogFactor = policy, 0 })
			change(t, e, func(tx *Tx) error { return c.create(tx, fast) })
			change(t, e, func(tx *Tx) error { return c.create(tx, slow) })
			clock.advance(2 * time.Minute)
			use(t, e, slow, 1)
			require.True(t, c.access(e, &fast), "expected %s to apply under %v", name, policy)
			require.Equal(t, e.stripes[0].lookup(slow).access, e.stripes[0].lookup(fast).access, "%s under %v", name, policy)
		}
	}
}
