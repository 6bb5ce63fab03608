package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/test/testenv"
)

func orderKey(table int) Key { return key("reside:table:{%d}:order", table) }

// hasLexEncoding reports whether k holds a sorted set in the lexicographic encoding.
func hasLexEncoding(t *testing.T, e *Engine, k Key) (ok bool) {
	change(t, e, func(tx *Tx) error {
		entry, err := tx.LookupNoEffects(k)
		ok = entry != nil && entry.Kind() == ZSet && zset.NewBatch(entry.ZSet()) != nil
		return err
	})
	return ok
}

// changeOrder makes a random change of a table's sorted set. Most are additions and removals.
func changeOrder(tx *Tx, r *rand.Rand) (err error) {
	k := orderKey(r.IntN(2)).In(r.IntN(2))
	member := fmt.Appendf(nil, "%d", r.IntN(30))
	entry, _ := tx.LookupNoEffects(k)
	if entry != nil && entry.Kind() != ZSet {
		_, err = tx.Delete(k)
		return err
	}

	switch op := r.IntN(400); {
	case op < 200:
		err = zput(tx, k, member, 0)
	case op < 380 || entry == nil:
		_, err = tx.ZSetRemove(k, member)
	case op < 384: // this deletes the key, whose successor has the small encoding and no TTL
		for i := range 30 {
			if _, err := tx.ZSetRemove(k, fmt.Appendf(nil, "%d", i)); err != nil {
				return err
			}
		}
	case op < 386:
		err = zput(tx, k, member, 1)
	case op < 390:
		err = tx.ZSetRemoveRange(k, 0, 0)
	case op < 393:
		_, err = tx.SetDeadline(k, 1<<45)
	case op < 396:
		_, err = tx.Rename(k, orderKey(r.IntN(2)).In(1-k.DB))
	case op < 398:
		err = tx.SwapDB(0, 1)
	case op < 399:
		_, err = tx.FlushDB(k.DB)
	default:
		err = tx.PutString(k, member, 0)
	}
	return err
}

// TestReplayOfTablesMatchesOriginal mixes the changes that a recovery collects with those that depend on them.
func TestReplayOfTablesMatchesOriginal(t *testing.T) {
	testenv.Sequential(t)
	for seed := range uint64(testenv.Short(200, 60)) {
		o := Options{Databases: 2, Stripes: 2, Clock: newFakeClock()}
		original, replayed, log := newEngine(t, o), newEngine(t, o), new(recorder)
		for _, e := range []*Engine{original, replayed} {
			e.Configure(func(c *Config) { c.Limits.ZSet = zset.Limits{Packed: 4, MaxSize: 64} })
		}
		change(t, original, func(tx *Tx) error { attach(tx, log); return nil })
		r := rand.New(rand.NewPCG(seed, 90))
		for range 500 {
			change(t, original, func(tx *Tx) error { return changeOrder(tx, r) })
		}

		recovery := replayed.Recover()
		for _, rec := range log.records {
			require.NoError(t, recovery.Replay(rec))
		}
		require.NoError(t, recovery.End(nil))
		require.Equal(t, original.Dump(), replayed.Dump(), "seed %d", seed)
		for i := range 4 {
			k := orderKey(i / 2).In(i % 2)
			require.Equal(t, hasLexEncoding(t, original, k), hasLexEncoding(t, replayed, k), "seed %d", seed)
		}
		checkAccounts(t, replayed)
	}
}

func TestReplayLimitsCollectedChanges(t *testing.T) {
	testenv.Sequential(t)
	e := newEngine(t, Options{})
	recovery := e.Recover()
	const size = 1 << 20
	const n = 2 * maxBatchedBytes / size
	most := 0
	for i := range int64(n) {
		effects := effect.Append(nil, false, effect.ZSetPut, 0, orderKey(0).B, []int64{0}, [][]byte{padded(int(i), size)})
		require.NoError(t, recovery.Replay(Record{Seq: i + 1, Effects: effects}))
		most = max(most, recovery.batches.bytes)
	}
	require.NoError(t, recovery.End(nil))
	require.InDelta(t, maxBatchedBytes, most, 2*size)
	require.Greater(t, e.Memory(), int64(n*size))
}

// TestOnlyTablesGetLexEncoding covers each way in which a large sorted set comes into being.
func TestOnlyTablesGetLexEncoding(t *testing.T) {
	var parts [][]byte
	for i := range 1000 {
		parts = append(parts, fmt.Appendf(nil, "%04d", i*7%1000), []byte(be(0)))
	}
	load := func(form int64) func(*Engine, Key) {
		return func(e *Engine, k Key) {
			r := e.Recover()
			first := effect.Append(nil, false, effect.Build, 0, k.B, []int64{effect.ZSet, 0, form, 1000}, parts[:10])
			require.NoError(t, r.Load(effect.Append(first, false, effect.Extend, 0, k.B, nil, parts[10:])))
			require.NoError(t, r.End(nil))
		}
	}
	for name, create := range map[string]func(*Engine, Key){
		"ZADD": func(e *Engine, k Key) {
			for pair := range slices.Chunk(parts, 2) {
				change(t, e, func(tx *Tx) error { return zput(tx, k, pair[0], 0) })
			}
		},
		"RESTORE": func(e *Engine, k Key) {
			change(t, e, func(tx *Tx) error {
				coll, err := tx.Assemble(ZSet, parts, 0)
				require.NoError(t, err)
				return tx.Replace(k, ZSet, coll, 0)
			})
		},
		"unsorted snapshot": load(1),
		"RDB file":          load(0),
	} {
		e := newEngine(t, Options{})
		create(e, orderKey(0))
		create(e, key("order"))
		require.True(t, hasLexEncoding(t, e, orderKey(0)), name)
		require.False(t, hasLexEncoding(t, e, key("order")), name)
		checkAccounts(t, e)
	}
}

// TestLexVisitNeedsNoLock is meant for the race detector. In package zset, it would subject all tests there to it.
func TestLexVisitNeedsNoLock(t *testing.T) {
	const n = 5000
	member := func(i int) []byte { return fmt.Appendf(nil, "a member with the number %08d", i) }
	z := zset.New(n, 0, zset.Limits{})
	z.UseLex()
	for i := range n {
		z.Put(member(i), 0, zset.Limits{})
	}
	visit := z.Visit(false)
	require.True(t, visit.Whole())

	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for i := range n {
			z.Remove(member(i * 7919 % n))
			z.Put(member(n+i), 0, zset.Limits{})
		}
	})
	read := 0
	for more := true; more; {
		more = visit.Read(batchEntries)
		visit.Each(func(e zset.Entry) {
			require.Equal(t, member(read), e.Member)
			read++
		})
	}
	require.Equal(t, n, read)
}
