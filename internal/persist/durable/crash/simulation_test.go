package crash

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/persist/wal"
)

// managedStore is an open store: an engine and its Manager.
type managedStore struct {
	*engine.Engine
	manager *durable.Manager
}

// open opens the store in d. A nil clock means the system clock.
func open(ctx context.Context, d vfs.FS, o durable.Options, clock clocks.Clock) (*managedStore, error) {
	log := wal.Open(d, wal.Options{SegmentSize: segmentOf(o.Policy)})
	o.Snapshots, o.Log = snapdir.New(d, snapdir.Options{}), log
	e := engine.New(engine.Options{Seed: 1, Clock: clock})
	k, err := durable.Open(ctx, e, o)
	if err != nil {
		e.Close()
		return nil, errors.Join(err, log.Close())
	}
	return &managedStore{e, k}, nil
}

// segmentOf returns the log segment size for policy p. Rotating a segment syncs it, so policies whose periodic sync
// is under test use large segments.
func segmentOf(p durable.Policy) int64 {
	if p == durable.Always {
		return 8 << 10
	}
	return 1 << 20
}

// close closes the engine and its Manager. It fails after a power cut.
func (s *managedStore) close() error {
	s.Close()
	return s.manager.Close()
}

// A simulation holds a simulated disk, the store on it, and the expected state.
type simulation struct {
	t        testing.TB
	o        durable.Options
	clock    clocks.Clock
	someSync bool // some writes use WithSync, regardless of the policy
	fastDisk bool // the disk is fast and never fails
	lockAll  bool // transactions lock the whole store, so positions are known without a log
	disk     *vfstest.Mem
	faults   *vfstest.Faults
	store    *managedStore
	past     *history
	points   *crashPoints
	mayFail  func() bool
	epoch    atomic.Int64                  // an even number while the log is on
	onCall   atomic.Pointer[vfstest.Fault] // called on every file system call, concurrently
}

func newSimulation(t testing.TB, o durable.Options) *simulation {
	w := &simulation{t: t, o: o, past: newHistory(), points: new(crashPoints)}
	w.use(vfstest.NewMem())
	return w
}

// use switches the simulation to the disk m, on which no store is open yet.
func (w *simulation) use(m *vfstest.Mem) {
	w.disk, w.faults = m, vfstest.NewFaults(m)
	w.faults.Inject(func(c vfstest.Call) error {
		if f := w.onCall.Load(); f != nil && *f != nil {
			return (*f)(c)
		}
		return nil
	})
}

// on sets the fault function for all later file system calls. A nil f removes it.
func (w *simulation) on(f vfstest.Fault) { w.onCall.Store(&f) }

// open opens the store and checks the recovered contents against the history.
func (w *simulation) open() {
	w.t.Helper()
	s, err := open(w.t.Context(), w.faults, w.o, w.clock)
	require.NoError(w.t, err)
	w.store = s
	w.check(s, w.past.floor)
	w.past.truncate(s.Position())
}

// check verifies that the position of s is at least floor and that its contents match the history at that position.
func (w *simulation) check(s *managedStore, floor int64) {
	w.t.Helper()
	p := s.Position()
	require.GreaterOrEqual(w.t, p, floor, "acknowledged writes must be recovered: %v", w.past)
	require.LessOrEqual(w.t, p, w.past.last(), "the recovered position must not be after the last write")
	require.Equal(w.t, w.past.digest(w.t, p), digestOf(w.t, s.Engine),
		"the recovered data must match the model at position %d", p)
}

// write commits the change c and records it, and its acknowledgment, in the history.
func (w *simulation) write(ctx context.Context, c change) error {
	s, epoch := w.store, w.epoch.Load()
	always := w.o.Policy == durable.Always
	if w.someSync && c%8 == 0 {
		ctx, always = engine.WithSync(ctx), true
	}
	if err := s.Admit(ctx); err != nil {
		return err
	}
	tx := s.Begin(engine.Plan{Keys: c.keys(), AllKeys: w.lockAll})
	position := int64(0)
	if w.lockAll {
		position = tx.Position() + 1
	}
	if err := c.run(tx); err != nil {
		w.t.Error(err)
	}
	m := tx.Commit()
	if !w.lockAll {
		position = m.Position
	}
	w.past.record(position, c)
	if err := s.AwaitCommit(ctx, m); err != nil {
		return err
	}
	w.past.acknowledge(position, always && epoch%2 == 0 && epoch == w.epoch.Load())
	return nil
}

// read reads k and returns the last position that the read may have observed.
func (w *simulation) read(ctx context.Context, k engine.Key) (int64, error) {
	tx := w.store.Begin(engine.Plan{Keys: []engine.Key{k}})
	if _, err := tx.Lookup(k); err != nil {
		w.t.Error(err)
	}
	m := tx.Commit()
	return m.Position, w.store.AwaitCommit(ctx, m)
}

// close closes the store, after which all its writes must be durable.
func (w *simulation) close() {
	w.t.Helper()
	last := w.store.Position()
	require.NoError(w.t, w.store.close())
	w.past.floor = max(w.past.floor, last)
}

// end closes the store and the history.
func (w *simulation) end() {
	w.close()
	w.past.close()
}

// writers runs n concurrent writers, each until a write fails or it has made the given number of changes. It
// returns each writer's error.
func (w *simulation) writers(ctx context.Context, n, changes int, first change, pause func(*rand.Rand) time.Duration) []error {
	var all sync.WaitGroup
	failed := make([]error, n)
	for i := range n {
		all.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(first), uint64(i)))
			for j := range changes {
				if failed[i] = w.write(ctx, first+change(i*changes+j)); failed[i] != nil {
					return
				}
				if pause != nil {
					sleep(pause(rng))
				}
			}
		})
	}
	all.Wait()
	return failed
}
