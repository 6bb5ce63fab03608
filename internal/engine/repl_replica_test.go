package engine

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestApplierReproducesPrimary applies a primary's records during concurrent reads, and checks that the replica has
// the same data and journals identical records.
func TestApplierReproducesPrimary(t *testing.T) {
	seed := testenv.Seed(t)
	e, log := newEngine(t, Options{Stripes: 8, Databases: 3}), new(recorder)
	change(t, e, func(tx *Tx) error { attach(tx, log); return nil })
	w := writer{rand.New(rand.NewPCG(seed, 91)), 0}
	for range testenv.Short(5000, 600) {
		transact(t, e, w)
	}
	e.Close() // stop further expiration
	f, again := newEngine(t, Options{Stripes: 4, Databases: 3, Replica: true}), new(recorder)
	change(t, f, func(tx *Tx) error { attach(tx, again); return nil })
	var readers sync.WaitGroup
	over := make(chan struct{})
	for g := range uint64(2) {
		readers.Go(func() { readPairs(f, writer{rand.New(rand.NewPCG(seed, g)), 0}, over) })
	}
	a := NewApplier(f)
	for _, r := range log.records {
		require.NoError(t, a.Apply(r))
	}
	close(over)
	readers.Wait()
	require.Len(t, again.records, len(log.records))
	for i, r := range log.records {
		r.Expired = false // the replica applies an expiration as a change
		require.Equal(t, r, again.records[i])
	}
	require.Equal(t, e.dumpAll(), f.dumpAll())
	require.Equal(t, e.Position(), f.Position())
	counted, accounted := f.Recount()
	require.Equal(t, counted, accounted)
}

// readPairs locks two keys at a time until over is closed, to contend with an Applier.
func readPairs(e *Engine, w writer, over <-chan struct{}) {
	for {
		select {
		case <-over:
			return
		default:
			tx := e.Begin(Plan{Keys: []Key{w.key(), w.key()}})
			_, _ = tx.LookupNoEffects(w.key())
			tx.Commit()
		}
	}
}

// TestApplierRejectsTruncatedRecord checks that a failed record changes nothing and that an empty record still
// advances the position.
func TestApplierRejectsTruncatedRecord(t *testing.T) {
	e, log := newEngine(t, Options{}), new(recorder)
	change(t, e, func(tx *Tx) error { attach(tx, log); return nil })
	change(t, e, func(tx *Tx) error { return tx.PutString(key("a"), []byte("1"), 0) })
	change(t, e, func(tx *Tx) error {
		require.NoError(t, tx.PutString(key("a"), []byte("2"), 0))
		return tx.PutString(key("b"), []byte("2"), 0)
	})
	f := newEngine(t, Options{Replica: true})
	a := NewApplier(f)
	require.NoError(t, a.Apply(log.records[0]))
	before := f.dumpAll()
	for n := 1; n < len(log.records[1].Effects); n++ {
		r := log.records[1]
		r.Effects = r.Effects[:n]
		if err := a.Apply(r); err == nil {
			require.Contains(t, string(log.records[1].Effects[n:]), "b",
				"a record truncated to %d bytes may be accepted only if it ends between effects", n)
			require.NoError(t, a.Apply(log.records[0]))
			continue
		}
		require.Equal(t, before, f.dumpAll(), "a record truncated to %d bytes must have no effect", n)
	}
	n := f.Position()
	require.NoError(t, a.Apply(Record{Seq: n + 1, Clock: 1}))
	require.Equal(t, n+1, f.Position())
	require.Equal(t, before, f.dumpAll())
}

// TestObserverMatchesJournal attaches and detaches an observer and a journal during writes. It checks that the
// observer receives every journaled record, starting after the position that Follow returned.
func TestObserverMatchesJournal(t *testing.T) {
	e := newEngine(t, Options{})
	over := make(chan struct{})
	var writers sync.WaitGroup
	for g := range 3 {
		writers.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-over:
					return
				default:
					k := key("%d %d", g, i%10)
					tx := e.BeginKey(k)
					_ = tx.PutString(k, []byte("v"), 0)
					tx.Commit()
					e.Latest()
				}
			}
		})
	}
	heard := 0
	for range 20 {
		f, log := new(observerRecorder), new(recorder)
		change(t, e, func(tx *Tx) error { f.first = tx.Follow(f) + 1; return nil })
		change(t, e, func(tx *Tx) error { attach(tx, log); return nil })
		require.Eventually(t, func() bool { return len(log.seqs()) > 10 }, testenv.HangTimeout, time.Millisecond)
		require.NoError(t, e.SwapData(context.Background(), e.NewTemp(), nil))
		change(t, e, func(tx *Tx) error { tx.Attach(nil); return nil })
		put(t, e, "k")
		change(t, e, func(tx *Tx) error { tx.Follow(nil); return nil })
		require.Equal(t, 1, f.replaced)
		heard += f.dense(t)
		f.requireAll(t, log)
	}
	close(over)
	writers.Wait()
	require.Greater(t, heard, 200)
	tx := e.Begin(Plan{AllKeys: true})
	require.Nil(t, e.journal.attached())
	tx.Commit()
}

// observerRecorder is a recorder that can be attached with Tx.Follow.
type observerRecorder struct {
	recorder
	first    int64
	replaced int // number of Replaced calls
}

func (f *observerRecorder) Record(r Record) { f.sink(r) }

func (f *observerRecorder) Replaced(int64)       { f.replaced++ }
func (f *observerRecorder) Followers() Followers { return Followers{} }

// dense checks that the sequence numbers are consecutive, except for one gap at SwapData. It returns the number of
// records.
func (f *observerRecorder) dense(t *testing.T) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	breaks := 0
	for i, r := range f.records {
		if i == 0 {
			require.Equal(t, f.first, r.Seq)
		} else if r.Seq != f.records[i-1].Seq+1 {
			breaks++
		}
	}
	require.LessOrEqual(t, breaks, 1)
	return len(f.records)
}

// requireAll fails the test unless the observer received every record in log.
func (f *observerRecorder) requireAll(t *testing.T, log *recorder) {
	heard := map[int64]bool{}
	for _, n := range f.seqs() {
		heard[n] = true
	}
	for _, n := range log.seqs() {
		require.True(t, heard[n], "record %d", n)
	}
}

func (l *recorder) seqs() (list []int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.records {
		list = append(list, r.Seq)
	}
	return list
}

// TestPromotion checks that a replica rejects writes and expires no keys until it is promoted.
func TestPromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := New(Options{Replica: true})
		defer e.Close()
		require.True(t, e.Replica())
		require.ErrorIs(t, e.Admit(t.Context()), ErrReplica)
		require.NoError(t, e.AdmitRecord(t.Context()))
		putUntil(t, e, "k", e.Now()+1000)
		time.Sleep(time.Hour)
		require.EqualValues(t, 1, e.Len(0))
		change(t, e, func(tx *Tx) error { tx.Promote(); return nil })
		require.NoError(t, e.Admit(t.Context()))
		time.Sleep(time.Second)
		require.Zero(t, e.Len(0))
	})
}

// TestReplayContextWritesOnlyOnReplica checks that a late command of the former primary cannot change a promoted
// engine.
func TestReplayContextWritesOnlyOnReplica(t *testing.T) {
	e := newEngine(t, Options{})
	put(t, e, "k")
	k := key("k")
	var beginErr error
	ctx := &ReplayContext{Context: t.Context(), Begin: func() error { return beginErr }}
	sets := func(ctx context.Context) bool {
		_, ok := e.SetFast(ctx, &k, []byte("new"), 0, 0)
		return ok
	}
	require.False(t, sets(ctx), "a primary must decline")

	change(t, e, func(tx *Tx) error { tx.Demote(); return nil })
	e.MarkSynced()
	require.True(t, sets(ctx))
	require.False(t, sets(t.Context()), "a replica must decline its own writes")

	beginErr = ErrClosed
	require.False(t, sets(ctx), "the write must be declined if Begin fails")
}
