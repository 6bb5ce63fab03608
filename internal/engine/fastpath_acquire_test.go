package engine

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestAcquireSeesAtomicWrites runs concurrent readers against a writer that sets two hash fields to the same value,
// and checks that the readers never see them differ.
func TestAcquireSeesAtomicWrites(t *testing.T) {
	ctx, e, k := t.Context(), newEngine(t, Options{Stripes: 1}), KeyOf([]byte("hash"))
	write := func(n int) {
		tx := e.BeginKey(k)
		v := strconv.AppendInt(nil, int64(n), 10)
		_, err := tx.HashPut(k, []byte("a"), v, []byte("b"), v)
		require.NoError(t, err)
		tx.Commit()
	}
	write(0)
	before := e.Stats().Hits
	var all sync.WaitGroup
	var loans atomic.Int64
	var stop atomic.Bool
	for range 4 {
		all.Go(func() {
			for !stop.Load() {
				l, coll, _ := e.Acquire(ctx, &k, Hash, 0)
				if coll == nil {
					tx, err := e.ReadKeyCtx(ctx, k) // opens the gate under contention
					if err == nil {
						tx.Commit()
					}
					continue
				}
				a, _ := coll.(*hash.Hash).Get([]byte("a"))
				b, _ := coll.(*hash.Hash).Get([]byte("b"))
				same := string(a) == string(b)
				l.Release()
				if loans.Add(1); !same {
					t.Error("a reader saw a partially applied transaction")
					return
				}
			}
		})
	}
	for n := range testenv.Short(20_000, 5000) {
		write(n)
	}
	for loans.Load() < 100 {
		write(1)
	}
	stop.Store(true)
	all.Wait()
	require.Equal(t, before+loans.Load(), e.Stats().Hits, "each acquisition must count as a hit")
}

// TestAcquireFallsBack covers the cases in which Acquire fails and the caller needs a transaction.
func TestAcquireFallsBack(t *testing.T) {
	ctx, e := t.Context(), newEngine(t, Options{Clock: newFakeClock()})
	key := func(name string) Key { return KeyOf([]byte(name)) }
	put := func(name string, deadline int64) {
		tx := e.BeginKey(key(name))
		_, err := tx.HashPut(key(name), []byte("f"), []byte("v"))
		require.NoError(t, err)
		if deadline != 0 {
			_, err = tx.SetDeadline(key(name), deadline)
			require.NoError(t, err)
		}
		tx.Commit()
	}
	lent := func(name string, kind Kind) bool {
		k := key(name)
		l, _, ok := e.Acquire(ctx, &k, kind, 0)
		if ok {
			l.Release()
		}
		return ok
	}
	put("hash", 0)
	put("timed", e.Now()+1000)
	tx := e.BeginKey(key("string"))
	require.NoError(t, tx.PutString(key("string"), []byte("v"), 0))
	tx.Commit()
	require.True(t, lent("hash", Hash))
	require.False(t, lent("hash", Set))
	require.False(t, lent("timed", Hash))
	require.False(t, lent("string", String))
	require.True(t, lent("missing", Hash))

	l, _ := e.Lease(ctx)
	require.NoError(t, l.Begin([]Key{key("hash")}, false))
	require.False(t, lent("hash", Hash))
	require.NoError(t, errOf(l.Rollback()))
	l.End()
	require.True(t, lent("hash", Hash))
	e.Configure(func(c *Config) { c.Policy = AllKeysLRU })
	require.True(t, lent("hash", Hash))
}
