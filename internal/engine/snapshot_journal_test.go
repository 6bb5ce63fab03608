package engine

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/test/testenv"
)

// churn runs random transactions on e, some of them rolled back, until over is set. It occasionally evicts a key or
// writes to a new fork.
func churn(t *testing.T, e *Engine, seed uint64, over *atomic.Bool, forks *sync.WaitGroup) {
	w := writer{rand.New(rand.NewPCG(seed, 77)), 0}
	for !over.Load() {
		w.now = e.Now()
		tx := e.Begin(Plan{Keys: []Key{w.key(), w.key()}, AllKeys: w.IntN(20) == 0, Undo: true})
		err := w.mutateSome(tx)
		for errors.Is(err, ErrRestart) {
			tx = tx.Restart()
			err = w.mutateSome(tx)
		}
		if err != nil {
			t.Error(err)
		}
		if w.IntN(4) == 0 {
			tx.Rollback()
		} else {
			tx.Commit()
		}
		if w.IntN(200) == 0 {
			e.evictor.mu.Lock()
			c := *e.Config()
			c.Policy = AllKeysRandom
			e.evictor.evict(e, &c)
			e.evictor.mu.Unlock()
		}
		if w.IntN(300) == 0 {
			f := e.Fork(clocks.System{})
			forks.Go(func() { scribble(t, f, seed) })
		}
	}
}

// mutateSome makes a few random changes, including to whole databases and long strings.
func (w writer) mutateSome(tx *Tx) error {
	for range 1 + w.IntN(4) {
		err := w.grow(tx)
		if err == nil {
			err = w.mutate(tx)
		}
		if err == nil && w.IntN(400) == 0 {
			_, err = tx.FlushDB(w.IntN(2))
		}
		if err == nil && w.IntN(400) == 0 {
			err = tx.SwapDB(0, w.IntN(3))
		}
		if err == nil && w.IntN(100) == 0 {
			_, err = tx.WriteString(w.key(), w.IntN(3)*70_000, bytes.Repeat([]byte("x"), 70_000))
		}
		if err != nil && !errors.Is(err, ErrWrongType) {
			return err
		}
	}
	return nil
}

// scribble makes random changes to the fork f, verifies its accounting, and closes it.
func scribble(t *testing.T, f *Engine, seed uint64) {
	w := writer{rand.New(rand.NewPCG(seed, 78)), f.Now()}
	for range 60 {
		tx := f.Begin(Plan{AllKeys: true, Undo: true})
		_, _ = w.grow(tx), w.mutate(tx)
		tx.Commit()
	}
	checkAccounts(t, f)
	f.Close()
}

// visitParts visits all parts of c concurrently and returns their contents. If abandon is set, it stops each part
// early.
func visitParts(t *testing.T, c *Snapshot, abandon bool) (all content) {
	parts := make([]content, c.Parts())
	var visits sync.WaitGroup
	for p := range parts {
		visits.Go(func() {
			for more := true; more; runtime.Gosched() {
				var err error
				if more, err = c.parts[p].step(&parts[p]); err != nil {
					t.Error(err)
				}
				if abandon && len(parts[p].lines) > 1 {
					return
				}
			}
		})
	}
	visits.Wait()
	for i := range parts {
		parts[i].flush()
		all.lines = append(all.lines, parts[i].lines...)
	}
	return all
}

// TestSnapshotMatchesJournal takes snapshots during concurrent transactions and compares each with an engine that
// applied the journal up to the snapshot's position.
func TestSnapshotMatchesJournal(t *testing.T) {
	testenv.Slow(t)
	options := Options{Stripes: 8, Databases: 3, Seed: 1}
	e, log := newEngine(t, options), new(recorder)
	e.Configure(func(c *Config) { c.Limits = smallLimits })
	e.Attach(e.Tap(log.sink))
	var over atomic.Bool
	var writers sync.WaitGroup
	for g := range uint64(4) {
		writers.Go(func() { churn(t, e, g, &over, &writers) })
	}
	type shot struct {
		at   int64
		want string
	}
	var shots []shot
	for i := range testenv.Long(60, testenv.Short(20, 10)) {
		c, err := e.TrySnapshot()
		require.NoError(t, err)
		abandon := i%5 == 4
		all := visitParts(t, c, abandon)
		if !abandon {
			require.EqualValues(t, c.Keys, len(all.lines))
			shots = append(shots, shot{c.Position, all.String()})
		}
		c.Close()
	}
	over.Store(true)
	writers.Wait()
	e.Attach(nil)
	checkAccounts(t, e)
	requireNoVisit(t, e)

	options.Replica = true
	f := newEngine(t, options)
	f.Configure(func(c *Config) { c.Limits = smallLimits })
	for _, s := range shots {
		for len(log.records) > 0 && log.records[0].Seq <= s.at {
			require.NoError(t, f.Apply(log.records[0]))
			log.records = log.records[1:]
		}
		require.True(t, f.dumpAll() == s.want, "the snapshot at position %d must match the replayed journal", s.at)
	}
}

// requireNoVisit fails the test if e retains any snapshot state. Keys may expire concurrently.
func requireNoVisit(t *testing.T, e *Engine) {
	t.Helper()
	for i := range e.stripes {
		require.False(t, e.stripes[i].isVisited())
	}
}

// isVisited reports whether s retains any snapshot state or preimage.
func (s *stripe) isVisited() bool {
	s.lock()
	defer s.unlock()
	for _, sp := range s.spaces {
		if sp == nil {
			continue
		}
		if sp.snapshot != nil || slices.ContainsFunc(sp.keys.objects, func(b *object) bool { return b != nil && b.preimage != nil }) {
			return true
		}
	}
	return false
}
