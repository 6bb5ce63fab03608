package engine

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
)

// beginSharedRead begins a read-only transaction on k that holds a shared lock. It retries because another
// goroutine that opens the gate closes it briefly, and a reader that arrives then locks exclusively.
func beginSharedRead(t *testing.T, e *Engine, k Key) *Tx {
	t.Helper()
	for range 1000 {
		e.stripe(k.Hash).openNow()
		tx, err := e.ReadKeyCtx(context.Background(), k)
		require.NoError(t, err)
		if tx.shared != nil {
			return tx
		}
		tx.Commit()
	}
	t.Fatal("no read took the shared lock")
	return nil
}

func TestReadersShareStripe(t *testing.T) {
	e := newEngine(t, Options{})
	put(t, e, "k")
	k := key("k")
	a, b := beginSharedRead(t, e, k), beginSharedRead(t, e, k)
	for _, tx := range []*Tx{a, b, a} {
		ent, err := tx.LookupAs(k, String)
		require.NoError(t, err)
		require.Equal(t, "value", string(ent.Bytes()))
	}
	require.NotSame(t, a, b)
	x, y := a.Copy([]byte("x")), b.Copy([]byte("y"))
	require.Equal(t, "xy", string(x)+string(y), "each reader must have its own buffer")
	a.Commit()
	ent, err := b.LookupNoTouch(key("none"))
	for err == ErrRestart { // the key is in another stripe
		b = b.Restart()
		ent, err = b.LookupNoTouch(key("none"))
	}
	require.NoError(t, err)
	require.Nil(t, ent)
	b.Commit()
	s := e.Stats()
	require.EqualValues(t, 2, s.Hits, "a restart must not add hits")
	require.EqualValues(t, 1, s.Misses)
}

// TestSharedReaderRestartsToExpire checks that a shared reader that finds an expired key or field restarts with an
// exclusive lock to delete it. A replica only hides it.
func TestSharedReaderRestartsToExpire(t *testing.T) {
	for _, replica := range []bool{false, true} {
		clock := newFakeClock()
		e := newEngine(t, Options{Clock: clock, Replica: replica})
		change(t, e, func(tx *Tx) error { tx.SetActiveExpire(false); return nil })
		putUntil(t, e, "k", clock.ms()+10)
		h := key("h")
		change(t, e, func(tx *Tx) error {
			_, err := tx.HashPut(h, bytesOf("f", "1", "g", "2")...)
			require.NoError(t, err)
			return tx.HashDeadline(h, clock.ms()+10, []byte("f"))
		})
		clock.advance(11 * time.Millisecond)
		for i, look := range []func(*Tx) (*Entry, error){
			func(tx *Tx) (*Entry, error) { return tx.Lookup(key("k")) },
			func(tx *Tx) (*Entry, error) { return tx.LookupNoTouch(key("k")) },
			func(tx *Tx) (*Entry, error) { return tx.LookupNoEffects(key("k")) },
		} {
			tx := beginSharedRead(t, e, key("k"))
			ent, err := look(tx)
			require.Nil(t, ent)
			if !replica && i == 0 {
				require.ErrorIs(t, err, ErrRestart)
				tx = tx.Restart()
				require.Nil(t, tx.shared)
				ent, err = look(tx)
				require.Nil(t, ent)
			}
			require.NoError(t, err)
			tx.Commit()
		}
		tx := beginSharedRead(t, e, h)
		live := func() (int, error) {
			ent, err := tx.Lookup(h)
			require.NoError(t, err)
			v, err := tx.LiveHash(ent)
			if err != nil {
				return 0, err
			}
			return v.Len(), nil
		}
		n, err := live()
		if !replica {
			require.ErrorIs(t, err, ErrRestart)
			tx = tx.Restart()
			n, err = live()
			require.EqualValues(t, 1, n)
			require.EqualValues(t, 1, e.Len(0))
		} else {
			require.EqualValues(t, 1, n, "a replica must hide expired fields without a restart")
			require.EqualValues(t, 2, e.Len(0))
		}
		require.NoError(t, err)
		tx.Commit()
		require.EqualValues(t, 2, e.Stats().Misses)
		checkAccounts(t, e)
	}
}

// TestSharedReadsRecordAccess checks that concurrent shared reads are all counted under every policy that tracks
// accesses.
func TestSharedReadsRecordAccess(t *testing.T) {
	const readers, each = 4, 50
	for _, p := range []Policy{AllKeysLRU, AllKeysLFU, AllKeysTinyLFU} {
		clock := newFakeClock()
		e := newEngine(t, Options{Clock: clock, Seed: 1})
		e.Configure(func(c *Config) { c.Policy, c.LFULogFactor = p, 0 }) // count every access
		put(t, e, "k")
		clock.advance(10 * time.Second)
		var all sync.WaitGroup
		for range readers {
			all.Go(func() {
				for range each {
					tx := beginSharedRead(t, e, key("k"))
					_, err := tx.Lookup(key("k"))
					require.NoError(t, err)
					runtime.Gosched()
					tx.Commit()
				}
			})
		}
		all.Wait()
		tx := beginSharedRead(t, e, key("k"))
		ent, err := tx.LookupNoEffects(key("k"))
		require.NoError(t, err)
		switch p {
		case AllKeysLRU:
			require.Zero(t, ent.Idle(clock.ms()))
		case AllKeysLFU:
			require.EqualValues(t, lfuInit+readers*each, tx.Freq(ent))
		default:
			require.EqualValues(t, 1+readers*each, tx.Freq(ent))
		}
		tx.Commit()
		require.EqualValues(t, readers*each, e.Stats().Hits)
	}
}

// TestSharedReadersHaveOwnRand checks that shared readers do not use the stripe's random source.
func TestSharedReadersHaveOwnRand(t *testing.T) {
	e := newEngine(t, Options{Seed: 7})
	k := key("k")
	a, b := beginSharedRead(t, e, k), beginSharedRead(t, e, k)
	require.NotSame(t, a.random(), b.random())
	require.NotEqual(t, []int{a.IntN(1e9), a.IntN(1e9)}, []int{b.IntN(1e9), b.IntN(1e9)})
	a.Commit()
	b.Commit()
	require.Nil(t, e.stripe(k.Hash).rng)
}

func TestSharedReaderRestartsForMoreStripes(t *testing.T) {
	e := newEngine(t, Options{})
	for _, need := range []func(*Tx) error{
		func(tx *Tx) error { return tx.NeedStripe(1) },
		func(tx *Tx) error { return tx.NeedStripe(60) },
		(*Tx).NeedAll,
	} {
		tx := beginSharedRead(t, e, keyIn(e, 5))
		require.ErrorIs(t, need(tx), ErrRestart)
		tx = tx.Restart()
		for need(tx) != nil {
			tx = tx.Restart()
		}
		require.Greater(t, len(tx.held), 1)
		tx.Commit()
	}
}

// TestReadInsideTransactionFails checks that a read with a transaction's context that did not join the transaction
// returns ErrInTx.
func TestReadInsideTransactionFails(t *testing.T) {
	e := newEngine(t, Options{})
	l, ctx := e.Lease(t.Context())
	defer l.End()
	_, err := e.ReadKeyCtx(ctx, keyIn(e, 5))
	require.ErrorIs(t, err, ErrInTx)
	tx, err := e.ReadKeyCtx(t.Context(), keyIn(e, 5))
	require.NoError(t, err)
	tx.Commit()
}

// TestReaderMustNotWrite checks that a write under a shared lock panics in the invariants build.
func TestReaderMustNotWrite(t *testing.T) {
	if !invariants.Enabled {
		t.Skip("needs -tags invariants")
	}
	e := newEngine(t, Options{})
	put(t, e, "k")
	for _, write := range []func(*Tx){
		func(tx *Tx) { _ = tx.PutString(key("k"), nil, 0) },
		func(tx *Tx) { _, _ = tx.Delete(key("k")) },
		func(tx *Tx) { tx.changes++; tx.Commit() },
	} {
		tx := beginSharedRead(t, e, key("k"))
		require.Panics(t, func() { write(tx) })
		tx.shared.end()
	}
}

// TestReaderContentionOpensGate also checks that the next write closes the gate.
func TestReaderContentionOpensGate(t *testing.T) {
	e := newEngine(t, Options{})
	put(t, e, "k")
	k := key("k")
	s := e.stripe(k.Hash)
	for !s.gate.IsOpen() {
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				tx, err := e.ReadKeyCtx(context.Background(), k)
				require.NoError(t, err)
				runtime.Gosched()
				tx.Commit()
			})
		}
		all.Wait()
	}
	put(t, e, "k")
	require.False(t, s.gate.IsOpen())
}
