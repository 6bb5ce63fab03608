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

// beginSharedRead begins a transaction that only reads, beside others. Another goroutine that opens
// the gate shuts it for a moment, and who comes then is alone: he tries again.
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
	t.Fatal("readers are always alone")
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
	require.Equal(t, "xy", string(x)+string(y), "each has memory of its own")
	a.Commit()
	ent, err := b.LookupNoTouch(key("none"))
	for err == ErrRestart { // of another stripe
		b = b.Restart()
		ent, err = b.LookupNoTouch(key("none"))
	}
	require.NoError(t, err)
	require.Nil(t, ent)
	b.Commit()
	s := e.Stats()
	require.EqualValues(t, 2, s.Hits, "a transaction that begins again has found nothing")
	require.EqualValues(t, 1, s.Misses)
}

// TestSharedReaderRestartsToExpire: the reader who finds it begins again, alone.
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
			require.EqualValues(t, 2, n, "a replica hides")
			require.EqualValues(t, 2, e.Len(0))
		}
		require.NoError(t, err)
		tx.Commit()
		require.EqualValues(t, 2, e.Stats().Misses)
		checkAccounts(t, e)
	}
}

// TestSharedReadsRecordAccess under every policy that has to know of them, although they
// come together.
func TestSharedReadsRecordAccess(t *testing.T) {
	const readers, each = 4, 50
	for _, p := range []Policy{AllKeysLRU, AllKeysLFU, AllKeysTinyLFU} {
		clock := newFakeClock()
		e := newEngine(t, Options{Clock: clock, Seed: 1})
		e.Configure(func(c *Config) { c.Policy, c.LFULogFactor = p, 0 }) // each use counts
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

// TestSharedReadersHaveOwnRand random numbers, of which the stripe's source knows nothing.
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

// TestSharedReaderRestartsForMoreStripes, with all that it needs.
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

// TestReadInsideTransactionFails: a call that did not join its transaction is refused.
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

// TestReaderMustNotWrite: the checked build panics.
func TestReaderMustNotWrite(t *testing.T) {
	if !invariants.Enabled {
		t.Skip("with -tags invariants only")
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

// TestReaderContentionOpensGate: where goroutines wait for one another, the gate opens
// by itself, and the next who writes shuts it.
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
