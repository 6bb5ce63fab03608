package engine

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// loadTemp returns a temporary engine for e, loaded from parts and set to position.
func loadTemp(t testing.TB, e *Engine, parts [][][]byte, position int64) *Engine {
	t.Helper()
	n := e.NewTemp()
	r := n.Recover()
	for _, c := range slices.Concat(parts...) {
		require.NoError(t, r.Load(c))
	}
	require.NoError(t, r.End(nil))
	n.SetPosition(position)
	return n
}

// TestSwapDataDuringSnapshots calls SwapData repeatedly between transactions and snapshot steps.
func TestSwapDataDuringSnapshots(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	whole := 0
	for seed := range uint64(testenv.Long(2, 1)) {
		s, other := newScene(t, rand.NewPCG(seed, 71)), newScene(t, rand.NewPCG(seed, 72))
		for i := range 40 {
			for range 60 {
				s.step()
			}
			for range 10 {
				other.transaction()
			}
			if i%4 == 3 { // swap in a recent copy of the engine's own data
				other.e.Close()
				other.e = s.e.Fork(s.clock)
			}
			from := loadTemp(t, s.e, exported(t, other.e), int64(1000*i))
			if i%2 == 0 { // use objects that a snapshot has already read
				c, err := from.TrySnapshot()
				require.NoError(t, err)
				require.NoError(t, c.Visit(t.Context(), new(tally)))
				require.ErrorIs(t, s.e.SwapData(context.Background(), from, nil), ErrSnapshotInProgress)
				c.Close()
			}
			require.NoError(t, s.e.SwapData(context.Background(), from, nil))
			require.Equal(t, other.e.dumpAll(), s.e.dumpAll())
			require.EqualValues(t, 1000*i, s.e.Position())
			require.Zero(t, from.Memory())
			require.Zero(t, from.Len(0))
			checkAccounts(t, s.e)
		}
		whole += s.completed
		s.end()
		other.end()
	}
	require.Greater(t, whole, testenv.Long(8, 2))
}

func TestSwapDataRejectsIncompatibleEngine(t *testing.T) {
	e := newEngine(t, Options{Stripes: 4})
	put(t, e, "k")
	require.ErrorIs(t, e.SwapData(context.Background(), newEngine(t, Options{Stripes: 8}), nil), ErrIncompatible)
	require.ErrorIs(t, e.SwapData(context.Background(), newEngine(t, Options{Stripes: 4, Databases: 2}), nil), ErrIncompatible)
	require.True(t, exists(t, e, key("k")))
	require.NoError(t, e.SwapData(context.Background(), e.NewTemp(), nil))
	require.False(t, exists(t, e, key("k")))
}

// TestSwapDataNotifiesObservers covers watches, trackers and waiters.
func TestSwapDataNotifiesObservers(t *testing.T) {
	e := newEngine(t, Options{Stripes: 4})
	put(t, e, "both", "before")
	f := e.Fork(e.Clock())
	t.Cleanup(f.Close)
	change(t, f, func(tx *Tx) error {
		_, err := tx.ListPush(key("list"), true, []byte("v"))
		_, err2 := tx.Delete(key("before"))
		return errors.Join(err, err2, tx.PutString(key("after"), nil, 0))
	})
	watches := map[string]*Watch{}
	for _, name := range []string{"both", "before", "after", "never"} {
		watches[name] = new(Watch)
		require.NoError(t, e.Watch(t.Context(), watches[name], key("%s", name)))
	}
	x := listen(t, e, TrackMode{})
	x.read(e, key("both"), key("never"))
	cast := listen(t, e, TrackMode{Broadcast: true, Prefixes: []string{""}})
	w := park(e, key("list"))
	require.NoError(t, e.SwapData(context.Background(), loadTemp(t, e, exported(t, f), 500), nil))
	for name, w := range watches {
		require.Equal(t, name != "never", w.Dirty(), name)
		e.Unwatch(w)
	}
	require.Equal(t, []string{"*"}, x.drain())
	require.Contains(t, cast.drain(), "*")
	require.Zero(t, trackStats(e).Keys)
	<-w.Done()
	require.False(t, exists(t, e, key("list")), "the waiter must have popped the element")
	require.EqualValues(t, 501, e.Position())
	checkAccounts(t, e)
}

func TestSwappedKeysExpireAndAreEvicted(t *testing.T) {
	for _, policy := range []Policy{AllKeysTinyLFU, AllKeysLFU, AllKeysLRU, VolatileTTL} {
		clock := newFakeClock()
		e := newEngine(t, Options{Stripes: 4, Clock: clock})
		e.Configure(func(c *Config) { c.Policy = policy })
		for i := range 200 {
			putUntil(t, e, string(number(i)), clock.ms()+50+int64(i%2)*1000)
		}
		from := loadTemp(t, e, exported(t, e), e.Position())
		clock.advance(500 * time.Millisecond)
		require.EqualValues(t, 100, e.Len(0))
		require.EqualValues(t, 200, from.Len(0), "keys must not expire in the temporary engine")
		require.NoError(t, e.SwapData(context.Background(), from, nil))
		clock.advance(200 * time.Millisecond)
		require.EqualValues(t, 100, e.Len(0))
		e.Configure(func(c *Config) { c.MaxMemory = e.Memory() / 2 })
		require.NoError(t, e.Evict())
		require.InDelta(t, 50, e.Len(0), 10)
		checkAccounts(t, e)
		clock.advance(time.Second)
		require.Zero(t, e.Len(0))
		require.Zero(t, e.Memory())
	}
}

// TestSnapshotAfterSwapData checks that a snapshot includes objects that a snapshot of the other engine had already
// read. The snapshot IDs of the two engines must not collide.
func TestSnapshotAfterSwapData(t *testing.T) {
	e := newEngine(t, Options{Stripes: 2})
	from := e.NewTemp()
	for i, kind := range bigKinds {
		fill(t, from, i, key("%s", kind.name), 3)
	}
	exported(t, from)
	want := from.dumpAll()
	require.NoError(t, e.SwapData(context.Background(), from, nil))
	require.Equal(t, want, loaded(t, Options{}, exported(t, e)).dumpAll())
}

// TestSwapDataKeepsFrequencies checks that frequencies survive although the two engines' TinyLFU clocks differ.
func TestSwapDataKeepsFrequencies(t *testing.T) {
	e := newEngine(t, Options{Stripes: 1})
	e.Configure(func(c *Config) { c.Policy = AllKeysTinyLFU })
	for i := range 3000 {
		put(t, e, "other")
		put(t, e, string(number(i)))
		require.NoError(t, e.delete(KeyOf(number(i))))
	}
	from := e.NewTemp()
	put(t, from, "k")
	for range 4 {
		change(t, from, func(tx *Tx) error { _, err := tx.Lookup(key("k")); return err })
	}
	freq := func(e *Engine) (n uint8) {
		change(t, e, func(tx *Tx) error { n = tx.Freq(peek(tx, key("k"))); return nil })
		return n
	}
	want := freq(from)
	require.EqualValues(t, 5, want)
	require.NoError(t, e.SwapData(context.Background(), from, nil))
	require.Equal(t, want, freq(e))
}

// TestSwapDataIsAtomic checks that concurrent multi-key transactions never see a mix of old and new data.
func TestSwapDataIsAtomic(t *testing.T) {
	e := newEngine(t, Options{Stripes: 8})
	keys := []Key{key("a"), key("b"), key("c"), key("d"), key("e")}
	write := func(e *Engine, v []byte) error {
		tx := e.Begin(Plan{Keys: keys})
		defer tx.Commit()
		for _, k := range keys {
			if err := tx.PutString(k, v, 0); err != nil {
				return err
			}
		}
		return nil
	}
	require.NoError(t, write(e, []byte("0")))
	parts := exported(t, e)
	over := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; ; i++ {
			tx := e.Begin(Plan{Keys: keys})
			first := string(peek(tx, keys[0]).Bytes())
			for _, k := range keys {
				if v := string(peek(tx, k).Bytes()); v != first {
					t.Errorf("one transaction saw both %s and %s", first, v)
				}
			}
			tx.Commit()
			if err := write(e, number(i)); err != nil {
				t.Error(err)
			}
			select {
			case <-over:
				return
			default:
			}
		}
	})
	for i := range 200 {
		require.NoError(t, e.SwapData(context.Background(), loadTemp(t, e, parts, int64(i)), nil))
	}
	close(over)
	wg.Wait()
}
