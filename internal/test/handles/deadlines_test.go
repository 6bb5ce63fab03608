package handles

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

// A prepareFunc fills an empty store, and returns the call to make on it.
type prepareFunc func(t *testing.T, s *store.Store) call

// A call is a call of the public API with its arguments.
type call struct {
	run  runFunc
	data func() any // describes what the call changes; the default is the store's digest
	kind kind

	saves bool // the call writes a snapshot itself, and so cannot give up during a system call
}

type runFunc func(ctx context.Context) (result any, err error)

// A kind is what a call promises about its effect.
type kind int

const (
	atomicCall kind = iota // no effect with the context's error, and the whole effect and result with ErrNotDurable
	undoing                // no effect after any error
	insisting              // the whole effect, and no error from the context
	batched                // the result is the number that data returns, also after an error
	resumable              // after an error, a second call completes the effect
)

// A storage is a way to persist a store.
type storage struct {
	name       string
	durability *store.Durability // nil in memory
}

var storages = []storage{
	{"always", &store.Durability{Sync: store.SyncAlways}},
	{"everysec", &store.Durability{Sync: store.SyncEverySecond}},
	{"never", &store.Durability{Sync: store.SyncNever}},
	{"memory", nil},
}

// A fault is what happens at one point of a call.
type fault int

const (
	contextEnds fault = iota // the points are the uses of the context and of the disk, which is healthy
	diskHangs                // the points are the uses of the disk; the context ends too
	diskFails                // likewise, but the context does not end
)

func (f fault) String() string { return [...]string{"context ends", "disk hangs", "disk fails"}[f] }

// A setup describes one run of a call.
type setup struct {
	storage
	fault fault
	point int  // counted from 1; 0 is never reached
	skip  bool // the call is prepared, but not made
}

// An outcome is the result of a run.
type outcome struct {
	call    call
	reached bool // the call has lasted until the fault
	result  string
	err     error
	late    time.Duration // how long the call has lasted after the fault
	data    string
}

func TestDeadlines(t *testing.T) {
	testenv.Sequential(t)
	check := func(t *testing.T, prepare prepareFunc) {
		for _, st := range testenv.Short(storages, storages[:1]) {
			checkEveryPoint(t, prepare, st)
		}
	}
	for title, prepare := range listedCalls() {
		t.Run(title, func(t *testing.T) { check(t, prepare) })
	}
	for _, sub := range subjects() {
		for _, m := range sub.derivedMethods() {
			t.Run(strings.TrimSpace(sub.nameOf(m)+" "+sub.variant), func(t *testing.T) {
				for _, prepare := range sub.findWrites(t, m) {
					check(t, prepare)
				}
			})
		}
	}
}

func checkEveryPoint(t *testing.T, prepare prepareFunc, st storage) {
	before := runCall(t, prepare, setup{storage: st, skip: true})
	want := runCall(t, prepare, setup{storage: st})
	require.NoError(t, want.err)
	if want.call.kind != undoing {
		require.NotEqual(t, want.data, before.data, "expected the call to have an effect")
	}

	for _, f := range []fault{contextEnds, diskHangs, diskFails} {
		for point := 1; ; point++ {
			su := setup{storage: st, fault: f, point: point}
			got := runCall(t, prepare, su)
			if !got.reached {
				break
			}
			if problem := judge(got, before, want, su); problem != "" {
				t.Fatalf("%s, %v at point %d: %s\nreturned %s, %v\nwithout the fault %s\ndata %s\nbefore %s\nafter %s",
					st.name, f, point, problem, got.result, got.err, want.result, got.data, before.data, want.data)
			}
		}
	}
}

// judge returns what is wrong with the outcome got, or "". before and want are the outcomes without the call and
// without the fault of su.
func judge(got, before, want outcome, su setup) string {
	f := su.fault
	awaitsSync := su.durability != nil && su.durability.Sync == store.SyncAlways && got.call.kind != undoing
	gaveUp := errors.Is(got.err, context.Canceled) || errors.Is(got.err, errCause)
	notDurable := errors.Is(got.err, store.ErrNotDurable)
	rejected := f == diskFails && errors.Is(got.err, store.ErrDisk) && !notDurable
	switch {
	case got.err != nil && !gaveUp && !notDurable && !rejected:
		return "unexpected error"
	case gaveUp && notDurable:
		return "ErrNotDurable matches the context's error"
	case notDurable && f == contextEnds:
		return "ErrNotDurable on a healthy disk"
	case got.err == nil && f != contextEnds && awaitsSync && !got.call.saves:
		return "the call has succeeded without the disk"
	case got.late > 3*ctxcall.Grace && !got.call.saves: // a call may wait for its write, and then for the one that undoes it
		return "the call has not given up in time"
	}

	hasNoEffect := got.data == before.data
	hasEffect := got.data == want.data
	var agrees bool
	switch {
	case got.err == nil:
		agrees = hasEffect && got.result == want.result
	case got.call.kind == batched:
		agrees = got.result == got.data
	case got.call.kind == resumable:
		agrees = hasEffect
	case got.call.kind == undoing:
		agrees = hasNoEffect || f == diskFails // a failed disk rejects the undoing too
	case got.call.kind == insisting:
		agrees = hasEffect && notDurable
	case notDurable:
		agrees = hasEffect && got.result == want.result
	default:
		agrees = hasNoEffect
	}
	if !agrees {
		return "the data disagree with the result"
	}
	return ""
}

// TestWorkerLosesNoJob checks that each job is handled or ready again, wherever the context of Run ends.
func TestWorkerLosesNoJob(t *testing.T) {
	prepare := func(t *testing.T, s *store.Store) call {
		q := queue.New[string](s, "jobs", queue.Options{})
		must(q.AddMany(t.Context(), []string{"a", "b", "c"}, nil))
		var handled atomic.Int64
		handle := func(context.Context, queue.Job[string]) error {
			handled.Add(1)
			return nil
		}
		run := func(ctx context.Context) (any, error) {
			ctx, cancel := context.WithTimeout(ctx, time.Millisecond)
			defer cancel()
			return nil, q.Run(ctx, 2, handle)
		}
		return call{run: run, data: func() any { return handled.Load() + must(q.Stats(t.Context())).Ready }}
	}
	for _, st := range storages {
		for point := 1; ; point++ {
			got := runCall(t, prepare, setup{storage: st, fault: contextEnds, point: point})
			require.NoError(t, got.err)
			require.Equal(t, "3", got.data, "%s, point %d", st.name, point)
			if !got.reached {
				break
			}
		}
	}
}

// TestRetryIntervalDoesNotLimitDelivery checks that the timer of Group.Retry, which interrupts the wait for a message,
// does not end the wait for a slow disk.
func TestRetryIntervalDoesNotLimitDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaults(vfstest.NewMem())
		stream := types.NewStream[string](openStorage(t, storages[0], disk), "stream")
		group := stream.Group("group").Retry(time.Second, 0)
		must(group.Create(t.Context(), types.EntryID{}))

		gate := vfstest.NewGate(vfstest.OpSync)
		time.AfterFunc(time.Millisecond, func() {
			disk.Inject(gate.Fault)
			time.AfterFunc(time.Minute, gate.Open)
			_, _ = stream.Add(t.Context(), "a")
		})
		began := time.Now()
		for m, err := range group.Messages(t.Context(), "consumer") {
			require.NoError(t, err)
			require.Equal(t, "a", m.V)
			break
		}
		require.Greater(t, time.Since(began), time.Minute)
	})
}

// runCall makes a call on a new store.
func runCall(t *testing.T, prepare prepareFunc, su setup) (o outcome) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaults(vfstest.NewMem())
		s := openStorage(t, su.storage, disk)
		c := prepare(t, s)
		if su.durability != nil {
			require.NoError(t, s.Sync(t.Context()))
		}
		synctest.Wait()

		o.call = c
		if !su.skip {
			limited, cancel := context.WithTimeout(t.Context(), time.Hour) // for a call that blocks
			defer cancel()
			ctx := newFaultyContext(limited, su)
			disk.Inject(ctx.useDisk)
			result, err := c.run(ctx)
			o.reached, o.late = ctx.end()
			o.result = describe(result)
			o.err = err
		}

		// Work that the call has left to the background must finish, and a failed log must be repaired.
		time.Sleep(5 * time.Second)
		if c.kind == resumable && o.err != nil {
			_, err := c.run(t.Context())
			require.NoError(t, err)
		}
		if c.data == nil {
			c.data = func() any { return must(s.Digest(t.Context())) }
		}
		o.data = string(must(json.Marshal(c.data())))
	})
	return o
}

func openStorage(t *testing.T, st storage, disk vfs.FS) *store.Store {
	o := store.Options{Logger: slog.New(slog.DiscardHandler)}
	bridge.OptionsOf(&o).Stripes = 4 // a store with few is cheaper
	var s *store.Store
	if st.durability == nil {
		s = store.New(o)
	} else {
		o.Durability = *st.durability
		o.NoCloseSnapshot = true
		o.Snapshots = snapdir.New(disk, snapdir.Options{})
		o.Log = wal.Open(disk, wal.Options{})
		s = must(store.OpenBackend(t.Context(), o))
	}
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

var jobID = regexp.MustCompile(`[0-9a-f]{20,}`)

// describe returns the exported parts of a result, without the random IDs of jobs.
func describe(result any) string {
	text, err := json.Marshal(result)
	if err != nil {
		return fmt.Sprintf("%T", result)
	}
	return jobID.ReplaceAllString(string(text), "ID")
}

var errCause = errors.New("the cause of the test's context")

// A faultyContext counts the points of a call, and causes the fault of a setup.
type faultyContext struct {
	context.Context
	cancel context.CancelCauseFunc
	setup  setup

	points    atomic.Int64
	reachedAt atomic.Pointer[time.Time]
	ended     chan struct{} // closed when the call has returned
}

func newFaultyContext(parent context.Context, su setup) *faultyContext {
	c := &faultyContext{setup: su, ended: make(chan struct{})}
	c.Context, c.cancel = context.WithCancelCause(parent)
	return c
}

func (c *faultyContext) Done() <-chan struct{} {
	c.use()
	return c.Context.Done()
}

// Err has two points, because the context may end just after it has been checked.
func (c *faultyContext) Err() error {
	c.use()
	defer c.use()
	return c.Context.Err()
}

// Value is a point because it is the only method that a derived context always calls.
func (c *faultyContext) Value(key any) any {
	c.use()
	return c.Context.Value(key)
}

func (c *faultyContext) use() {
	if c.setup.fault == contextEnds {
		c.pass()
	}
}

// pass counts a point.
func (c *faultyContext) pass() {
	if c.points.Add(1) != int64(c.setup.point) {
		return
	}
	c.reachedAt.Store(new(time.Now()))
	if c.setup.fault != diskFails {
		c.cancel(errCause)
	}
}

// useDisk is the [vfstest.Fault] of the store's disk.
func (c *faultyContext) useDisk(op vfstest.Call) error {
	select {
	case <-c.ended:
		return nil
	default:
	}
	if op.Op != vfstest.OpWrite && op.Op != vfstest.OpSync {
		return nil
	}

	c.pass()
	reached := c.reachedAt.Load() != nil
	switch {
	case reached && c.setup.fault == diskFails:
		return syscall.EIO
	case reached && c.setup.fault == diskHangs:
		select {
		case <-c.ended:
		case <-time.After(time.Minute):
		}
	default:
		time.Sleep(time.Nanosecond) // lets the call begin to wait, and notice the end of its context
	}
	return nil
}

// end is called when the call has returned. It reports whether the fault has occurred, and how long ago.
func (c *faultyContext) end() (reached bool, ago time.Duration) {
	at := c.reachedAt.Load()
	close(c.ended)
	c.cancel(errCause)
	if at == nil {
		return false, 0
	}
	return true, time.Since(*at)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
