package engine

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

const coldKeys = 6400

// fullOfColdKeys returns an engine at its limit whose keys were last used an hour ago.
func fullOfColdKeys(t *testing.T, p Policy) *Engine {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock, Seed: 1})
	e.Configure(func(c *Config) { c.Policy = p })
	for i := range coldKeys {
		put(t, e, fmt.Sprintf("cold%05d", i))
	}
	clock.advance(time.Hour)
	e.Configure(func(c *Config) { c.MaxMemory = e.Memory() })
	return e
}

// holder reserves the first n stripes until release is called.
type holder func(t *testing.T, e *Engine, n int) (release func())

func needStripes(t *testing.T, tx *Tx, n int) {
	for i := range n {
		require.NoError(t, tx.NeedStripe(i))
	}
}

func holdByUpdate(t *testing.T, e *Engine, n int) func() {
	l, _ := e.Lease(context.Background())
	require.NoError(t, l.Begin(nil, false))
	tx, err := l.Enter(t.Context(), nil, false)
	require.NoError(t, err)
	needStripes(t, tx, n)
	l.Leave()
	return func() {
		require.NoError(t, errOf(l.Rollback()))
		l.End()
	}
}

func holdByScript(t *testing.T, e *Engine, n int) func() {
	tx := e.Begin(Plan{Undo: true})
	needStripes(t, tx, n)
	script, err := tx.BeginLong()
	require.NoError(t, err)
	return func() {
		script.End()
		tx.Commit()
	}
}

func forEachHolder(t *testing.T, f func(*testing.T, holder)) {
	t.Run("update", func(t *testing.T) { f(t, holdByUpdate) })
	t.Run("script", func(t *testing.T) { f(t, holdByScript) })
}

// setWithEviction evicts, waits for memory and writes k, as the runner does.
func setWithEviction(ctx context.Context, e *Engine, k Key) error {
	if err := e.Evict(); err != nil {
		return err
	}
	tx, err := e.BeginKey(k).AwaitMemory(ctx)
	if err != nil {
		return err
	}
	defer tx.Commit()
	return tx.PutString(k, []byte("value"), 0)
}

// writeUntilBlocked writes up to n new keys to stripes that are not leased. It stops at the first
// write that would wait, and returns the keys written.
func writeUntilBlocked(t *testing.T, e *Engine, prefix string, n int) (written []Key) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for i := 0; len(written) < n; i++ {
		k := key("%s%05d", prefix, i)
		if e.stripe(k.Hash).isReserved(k.Hash, false) {
			continue
		}
		if err := setWithEviction(ctx, e, k); err != nil {
			require.ErrorIs(t, err, context.Canceled)
			break
		}
		written = append(written, k)
	}
	return written
}

func requireWithinOverdraft(t *testing.T, e *Engine, divisor int64) {
	t.Helper()
	limit := e.Config().MaxMemory
	require.LessOrEqual(t, e.Memory(), limit+limit/divisor+limit/slackDivisor+e.meanEntrySize())
}

func TestEvictionSparesHotKeysDuringLease(t *testing.T) {
	forEachHolder(t, func(t *testing.T, hold holder) {
		e := fullOfColdKeys(t, AllKeysLRU)
		release := hold(t, e, 60)
		hot := writeUntilBlocked(t, e, "warm", coldKeys/4)
		requireWithinOverdraft(t, e, overdraftDivisor)
		release()
		require.NoError(t, e.Evict())
		require.LessOrEqual(t, e.Memory(), e.Config().MaxMemory)

		evicted := 0
		for _, k := range hot {
			if !exists(t, e, k) {
				evicted++
			}
		}
		require.Greater(t, len(hot), coldKeys/overdraftDivisor, "too few writes succeeded before the first one blocked")
		require.Less(t, evicted, len(hot)/20, "too many of the new keys were evicted")
		checkAccounts(t, e)
	})
}

func TestLeaseOfFewStripesDoesNotBlockWriters(t *testing.T) {
	testenv.Sequential(t)
	forEachHolder(t, func(t *testing.T, hold holder) {
		policies := []Policy{AllKeysLRU, AllKeysRandom, AllKeysTinyLFU}
		for _, p := range testenv.Short(policies, policies[:1]) {
			for _, stripes := range []int{1, 4} {
				e := fullOfColdKeys(t, p)
				release := hold(t, e, stripes)
				written := len(writeUntilBlocked(t, e, "warm", 2*coldKeys))
				release()
				require.Equal(t, 2*coldKeys, written, "%v, %d stripes", p, stripes)
				requireWithinOverdraft(t, e, debtDivisor/int64(stripes))
			}
		}
	})
}

// TestShortLeasesDoNotBlockWriters keeps half of the stripes leased at all times, by a series of short leases.
func TestShortLeasesDoNotBlockWriters(t *testing.T) {
	e := fullOfColdKeys(t, AllKeysLRU)
	for round := range 30 {
		release := holdByUpdate(t, e, 32)
		written := len(writeUntilBlocked(t, e, fmt.Sprintf("r%03d", round), 100))
		release()
		require.Equal(t, 100, written, "round %d", round)
	}
}

func TestAwaitMemoryWaitsForLease(t *testing.T) {
	forEachHolder(t, func(t *testing.T, hold holder) {
		synctest.Test(t, func(t *testing.T) {
			e := fullOfColdKeys(t, AllKeysLRU)
			release := hold(t, e, len(e.stripes))
			e.Configure(func(c *Config) { c.MaxMemory /= 2 })
			done := make(chan error, 1)
			go func() { done <- e.AwaitMemory(t.Context()) }()
			synctest.Wait()
			waited := len(done) == 0
			e.TryEvict()
			err := e.Evict() // neither waits for the lease or for the waiting goroutine
			release()
			require.NoError(t, err)
			require.True(t, waited)
			require.NoError(t, <-done)
			require.LessOrEqual(t, e.Memory(), e.Config().MaxMemory)
		})
	})
}

func TestNoMemoryWhenLeasedKeysAreNotEvictable(t *testing.T) {
	e := fullOfColdKeys(t, VolatileLRU)
	defer holdByUpdate(t, e, 32)()
	e.Configure(func(c *Config) { c.MaxMemory-- })
	require.ErrorIs(t, e.AwaitMemory(t.Context()), ErrNoMemory)
}

// TestEmptyDebtEndsWithLease uses a limit so low that a stripe's debt is zero bytes. If that debt outlives the lease,
// AwaitMemory never returns.
func TestEmptyDebtEndsWithLease(t *testing.T) {
	e := newEngine(t, Options{Stripes: 1})
	put(t, e, "key")
	release := holdByUpdate(t, e, 1)
	e.Configure(func(c *Config) { c.Policy, c.MaxMemory = AllKeysLRU, 1 })
	err := e.Evict()
	release()
	require.NoError(t, err)
	require.ErrorIs(t, e.Evict(), ErrNoMemory)
	require.Zero(t, e.Len(0), "expected the key to be evicted after the lease")
}

// TestEvictionSearchesReservedKeysOnce reserves all keys of an engine that is above its limit. Every call then tries to
// evict, and its cost must not depend on the number of keys.
func TestEvictionSearchesReservedKeysOnce(t *testing.T) {
	e := fullOfColdKeys(t, AllKeysLRU)
	keys := make([]Key, coldKeys)
	for i := range keys {
		keys[i] = key("cold%05d", i)
	}
	l, _ := e.Lease(t.Context())
	require.NoError(t, l.Begin(keys, true))
	defer func() {
		require.NoError(t, errOf(l.Rollback()))
		l.End()
	}()

	e.Configure(func(c *Config) { c.MaxMemory /= 2 })
	require.NoError(t, e.Evict())
	first := e.evictor.examined
	require.GreaterOrEqual(t, first, int64(coldKeys))
	for range 10 {
		require.False(t, exists(t, e, key("other")))
		require.NoError(t, e.Evict())
	}
	require.Equal(t, first, e.evictor.examined)
}
