package engine

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// readHarness is an engine whose values encode their write number, with the progress of the writes to each key.
type readHarness struct {
	e     *Engine
	keys  []Key
	begun []atomic.Uint32 // number of the last write started; odd writes set, even writes delete
	done  []atomic.Uint32 // number of the last write completed
	whole sync.RWMutex    // held exclusively while changing all keys
	stop  atomic.Bool
}

func newReadHarness(t testing.TB, keys int) *readHarness {
	g := &readHarness{e: New(Options{Stripes: 2}), begun: make([]atomic.Uint32, keys), done: make([]atomic.Uint32, keys)}
	for i := range keys {
		g.keys = append(g.keys, KeyOf(fmt.Appendf(nil, "key %d", i)))
	}
	t.Cleanup(g.e.Close)
	return g
}

// versionedValue returns the value of write n to key i: i and n, repeated a varying number of times.
func versionedValue(i int, n uint32) []byte {
	b := binary.LittleEndian.AppendUint32(nil, uint32(i))
	b = binary.LittleEndian.AppendUint32(b, n)
	return slices.Repeat(b, 1+int(n>>1)*7%120)
}

// numberOf returns the write number encoded in a value of key i. It reports false if the value is not one that a
// write produces.
func numberOf(i int, value string) (n uint32, ok bool) {
	if len(value) < 8 {
		return 0, false
	}
	n = binary.LittleEndian.Uint32([]byte(value)[4:])
	return n, value == string(versionedValue(i, n))
}

// write performs the next write to key i.
func (g *readHarness) write(i int) {
	g.whole.RLock()
	defer g.whole.RUnlock()
	n := g.done[i].Load() + 1
	g.begun[i].Store(n)
	tx := g.e.BeginKey(g.keys[i])
	g.put(tx, g.keys[i], i, n)
	tx.Commit()
	g.done[i].Store(n)
}

func (g *readHarness) put(tx *Tx, k Key, i int, n uint32) {
	if n%2 == 0 {
		_, _ = tx.Delete(k)
	} else if err := tx.PutString(k, versionedValue(i, n), int64(n%4/3)*never/2); err != nil {
		panic(err)
	}
}

// look reads key i optimistically. certain reports whether the read returned a result, and right whether that
// result is consistent with the writes. If believe is set, a failed validation is ignored.
func (g *readHarness) look(i int, believe bool) (certain, right bool) {
	ctx := context.Background()
	first := g.done[i].Load()
	value, at, version, seen := g.e.ReadOptimistic(ctx, 0, string(g.keys[i].B), g.keys[i].Hash)
	if seen == NeedsLock {
		return false, true
	}
	value = strings.Clone(value)
	if _, ok := g.e.Validate(at, version, seen); !ok && !believe {
		return false, true
	}
	last := g.begun[i].Load()
	if seen == Missing {
		return true, first%2 == 0 || last > first
	}
	n, ok := numberOf(i, value)
	return true, ok && first <= n && n <= last
}

// disturb performs a random operation that moves strings in memory or reads all of them.
func (g *readHarness) disturb(t testing.TB, r *rand.Rand) {
	switch e := g.e; r.IntN(8) {
	case 0: // add and delete many keys
		for range 2 {
			for i := range 2000 {
				k := KeyOf(fmt.Appendf(nil, "more %d", i))
				tx := e.BeginKey(k)
				if e := tx.eng.stripe(k.Hash).lookup(k); e == nil {
					_ = tx.PutString(k, make([]byte, r.IntN(200)), 0)
				} else {
					_, _ = tx.Delete(k)
				}
				tx.Commit()
			}
		}
	case 1: // flush the database
		g.whole.Lock()
		defer g.whole.Unlock()
		for i := range g.keys {
			g.begun[i].Store((g.done[i].Load() + 2) &^ 1)
		}
		tx := e.Begin(Plan{AllKeys: true})
		_, err := tx.FlushDB(0)
		require.NoError(t, err)
		tx.Commit()
		for i := range g.keys {
			g.done[i].Store(g.begun[i].Load())
		}
	case 2: // swap in another database with the same contents
		g.whole.Lock()
		defer g.whole.Unlock()
		tx := e.Begin(Plan{AllKeys: true})
		for i, k := range g.keys {
			g.put(tx, k.In(1), i, g.done[i].Load())
		}
		require.NoError(t, tx.SwapDB(0, 1))
		tx.Commit()
	case 3:
		e.Fork(e.Clock()).Close()
	case 4:
		_, err := e.Digest(context.Background())
		require.NoError(t, err)
	case 5: // roll back a transaction
		i := r.IntN(len(g.keys))
		tx := e.Begin(Plan{Keys: []Key{g.keys[i]}, Undo: true})
		_ = tx.PutString(g.keys[i], []byte("never"), 0)
		tx.Rollback()
	default:
		runtime.GC()
	}
}

// run runs optimistic readers against writers until a reader sees an impossible value or d has elapsed. It returns
// the affected key, if any, and the number of successful reads.
func (g *readHarness) run(t testing.TB, d time.Duration, believe bool) (wrong string, looks int64) {
	var all sync.WaitGroup
	var certain atomic.Int64
	var found atomic.Pointer[string]
	for w := range 2 {
		all.Go(func() {
			for r := rand.New(rand.NewPCG(1, uint64(w))); !g.stop.Load(); {
				g.write(r.IntN(len(g.keys)/2)*2 + w)
			}
		})
		all.Go(func() {
			for r := rand.New(rand.NewPCG(2, uint64(w))); !g.stop.Load(); {
				i := r.IntN(len(g.keys))
				is, right := g.look(i, believe)
				if is {
					certain.Add(1)
				}
				if !right {
					key := string(g.keys[i].B)
					found.CompareAndSwap(nil, &key)
					g.stop.Store(true)
				}
			}
		})
	}
	all.Go(func() {
		for r := rand.New(rand.NewPCG(3, 0)); !g.stop.Load(); {
			g.disturb(t, r)
		}
	})
	time.AfterFunc(d, func() { g.stop.Store(true) })
	all.Wait()
	if s := found.Load(); s != nil {
		wrong = *s
	}
	return wrong, certain.Load()
}

// TestOptimisticReadsAreConsistent checks every value read without a lock while writers run and strings move in
// memory. As a control, it checks that ignoring Validate does yield a wrong value.
func TestOptimisticReadsAreConsistent(t *testing.T) {
	if !OptimisticReads {
		t.Skip("this build has no optimistic reads")
	}
	defer debug.SetGCPercent(debug.SetGCPercent(5))
	d := testenv.Short(2*time.Second, 200*time.Millisecond)
	if *longFlag {
		d = time.Minute
	}
	// A busy machine needs several rounds for enough reads.
	deadline := time.Now().Add(testenv.HangTimeout)
	for reads := int64(0); reads < 10_000; {
		require.True(t, time.Now().Before(deadline), "expected optimistic reads to succeed")
		wrong, n := newReadHarness(t, 200).run(t, d, false)
		require.Empty(t, wrong, "expected consistent reads")
		reads += n
	}

	wrong, _ := newReadHarness(t, 200).run(t, testenv.HangTimeout, true)
	require.NotEmpty(t, wrong, "the control run must detect an inconsistent read")
}

// TestOptimisticReadsDuringClose checks that reads concurrent with Close return only values that were stored.
func TestOptimisticReadsDuringClose(t *testing.T) {
	for range 20 {
		g := newReadHarness(t, 200)
		for i := range g.keys {
			g.write(i)
		}
		var closing sync.WaitGroup
		closing.Go(func() {
			g.e.Close()
			runtime.GC()
			g.stop.Store(true)
		})
		for i := 0; !g.stop.Load(); i++ {
			_, right := g.look(i%len(g.keys), false)
			require.True(t, right)
		}
		closing.Wait()
		certain, _ := g.look(0, false)
		require.False(t, certain)
	}
}

// TestReadOptimisticResults checks when ReadOptimistic returns a value and when it returns NeedsLock.
func TestReadOptimisticResults(t *testing.T) {
	if !OptimisticReads {
		t.Skip("this build has no optimistic reads")
	}
	ctx, c := t.Context(), newFakeClock()
	e := New(Options{Clock: c})
	defer e.Close()
	put := func(k Key, value string, deadline int64) {
		tx := e.BeginKey(k)
		require.NoError(t, tx.PutString(k, []byte(value), deadline))
		tx.Commit()
	}
	look := func(k Key) (string, ReadResult) {
		value, _, _, seen := e.ReadOptimistic(ctx, k.DB, string(k.B), k.Hash)
		return strings.Clone(value), seen
	}
	plain, timed, long, list := KeyOf([]byte("plain")), KeyOf([]byte("timed")), KeyOf([]byte("long")), KeyOf([]byte("list"))
	put(plain, "value", 0)
	put(plain.In(3), "of another database", 0)
	put(timed, "for a while", c.ms()+500)
	put(long, strings.Repeat("x", maxPackedValue+1), 0)
	tx := e.BeginKey(list)
	_, err := tx.ListPush(list, true, []byte("element"))
	require.NoError(t, err)
	tx.Commit()
	for _, x := range []struct {
		key   Key
		value string
		seen  ReadResult
	}{
		{plain, "value", Present}, {plain.In(3), "of another database", Present}, {plain.In(4), "", NeedsLock},
		{timed, "for a while", Present}, {long, "", NeedsLock}, {list, "", NeedsLock},
	} {
		value, seen := look(x.key)
		require.Equal(t, x.seen, seen, "key %s in database %d", x.key.B, x.key.DB)
		require.Equal(t, x.value, value)
	}

	c.now = c.now.Add(501 * time.Millisecond) // without firing timers
	_, seen := look(timed)
	require.Equal(t, NeedsLock, seen, "an expired key must need the lock, so that it can be deleted")

	tx = e.BeginKey(plain)
	_, seen = look(plain)
	require.Equal(t, Present, seen, "the key must be readable until the transaction writes")
	require.NoError(t, tx.PutString(plain, []byte("next"), 0))
	_, at, version, seen := e.ReadOptimistic(ctx, 0, string(plain.B), plain.Hash)
	if seen != NeedsLock {
		_, ok := e.Validate(at, version, seen)
		require.False(t, ok, "Validate must reject a read of an uncommitted write")
	}
	tx.Commit()
	value, _ := look(plain)
	require.Equal(t, "next", value)

	e.Close()
	_, seen = look(plain)
	require.Equal(t, NeedsLock, seen)
}

// slowDisk is a journal that records the commit points passed to AwaitCommit.
type slowDisk struct {
	Journal
	settled []CommitPoint
}

func (d *slowDisk) AwaitCommit(_ context.Context, m CommitPoint) error {
	d.settled = append(d.settled, m)
	return nil
}

// TestOptimisticReadsAwaitCommit checks that, with a journal attached, a read waits for the last write to a short
// string in its stripe. It also checks that each read is counted once.
func TestOptimisticReadsAwaitCommit(t *testing.T) {
	if !OptimisticReads {
		t.Skip("this build has no optimistic reads")
	}
	ctx, e, k := t.Context(), New(Options{Stripes: 1}), KeyOf([]byte("key"))
	defer e.Close()
	put := func(value string) {
		tx := e.BeginKey(k)
		require.NoError(t, tx.PutString(k, []byte(value), 0))
		tx.Commit()
	}
	look := func() {
		_, at, version, seen := e.ReadOptimistic(ctx, k.DB, string(k.B), k.Hash)
		position, ok := e.Validate(at, version, seen)
		require.True(t, ok)
		require.NoError(t, e.AwaitCommit(ctx, CommitPoint{Position: position}))
	}
	put("before")
	look()
	disk := &slowDisk{Journal: e.Tap(func(Record) {})}
	last := e.Attach(disk)
	look()
	require.Empty(t, disk.settled, "a read must not wait for the journal if nothing was written since Attach")
	put("behind")
	look()
	require.Equal(t, []CommitPoint{{Position: last + 1}}, disk.settled)
	e.Attach(nil)
	look()
	require.Len(t, disk.settled, 1)

	before := e.Stats().Hits
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 10_000 {
				look()
			}
		})
	}
	all.Wait()
	require.Equal(t, before+80_000, e.Stats().Hits)
}
