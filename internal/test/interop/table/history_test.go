package table

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types/table"
)

// A pair is a store that is written, and one in this process that has its data. They may be the same.
type pair struct {
	writer, reader *store.Store
	local          *store.Store // can replace all data; may be nil
	log            *failingLog  // of the writer; may be nil
	elects         bool
}

// A failingLog is a log whose disk can fail.
type failingLog struct {
	persist.Log
	broken atomic.Bool
}

func (l *failingLog) Sync() error {
	if l.broken.Load() {
		return errors.New("the disk has failed")
	}
	return l.Log.Sync()
}

var pairs = map[string]func(t *testing.T) pair{
	"memory": func(t *testing.T) pair {
		s := closeLater(t, store.New(store.Options{}))
		return pair{writer: s, reader: s, local: s}
	},
	"failing disk": func(t *testing.T) pair {
		log := &failingLog{Log: new(persist.MemoryLog)}
		durability := store.Durability{Sync: store.SyncAlways, Log: log, Snapshots: new(persist.MemorySnapshots)}
		options := store.Options{Durability: durability, Logger: slog.New(slog.DiscardHandler)}
		s := closeLater(t, must(store.OpenBackend(t.Context(), options)))
		return pair{writer: s, reader: s, local: s, log: log}
	},
	"follower": func(t *testing.T) pair {
		primary := closeLater(t, store.New(store.Options{}))
		follower := closeLater(t, store.New(store.Options{Follower: true}))
		var replicating sync.WaitGroup
		replicating.Go(func() { _ = primary.Replicate(t.Context(), follower.Follower(), replicate.Options{}) })
		t.Cleanup(replicating.Wait)
		return pair{writer: primary, reader: follower, local: primary}
	},
	"scripts of a client": func(t *testing.T) pair {
		s := closeLater(t, store.New(store.Options{}))
		l := must(resp.Listen("127.0.0.1:0"))
		server := resp.NewServer(s, resp.Options{})
		go func() { _ = server.Serve(l) }()
		t.Cleanup(func() { _ = server.Close() })
		return pair{writer: connect(t, remote.Options{}, l.Addr().String()), reader: s, local: s}
	},
	"live copy": func(t *testing.T) pair {
		addr := startServer(t, "redis", "--repl-diskless-sync", "no")
		s := closeLater(t, store.New(store.Options{Follower: true}))
		require.NoError(t, psync.Start(t.Context(), s, psync.Options{Address: addr, Timeout: testenv.HangTimeout}))
		return pair{writer: connect(t, remote.Options{}, addr), reader: s}
	},
	"cluster node": func(t *testing.T) pair {
		testenv.Slow(t)
		c := clustertest.Start(t, 1, func(_ int, o *cluster.Options) { o.RetryTimeout = testenv.HangTimeout })
		return pair{writer: c.Node(0).Store(), reader: c.Node(0).Local(), elects: true}
	},
}

// TestRandomHistories compares the snapshots, the watchers and the committed reads of a table with copies of the model.
func TestRandomHistories(t *testing.T) {
	for name, start := range pairs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &historyRun{Rand: testenv.Rand(t, len(name)), pair: start(t), model: newModel()}
			defer r.closeAll()
			ctx := t.Context()
			require.NoError(t, r.open(ctx))

			rare := []func(context.Context) error{r.load, r.failDisk, r.failScript, r.restore, r.changeIndex, r.shrink}
			steps := testenv.Short(*randomSteps, *randomSteps/2)
			period := min(steps/len(rare), 100)
			for i := range steps {
				step := r.step
				if i%period == period/2 {
					step = rare[i/period%len(rare)]
				}
				err := step(ctx)
				if errors.Is(err, remote.ErrUnknown) && r.elects {
					t.Logf("stopping after an election: %v", err)
					return
				}
				require.NoError(t, err, "step %d", i)
			}
			require.Greater(t, r.compared, steps/4, "expected most snapshots to be readable")

			r.closeAll()
			require.NoError(t, poll(ctx, func() (bool, error) { return r.reader.Stats().TableHistory == 0, nil }))
		})
	}
}

type itemTable = table.Table[string, item]

// A historyRun is the state of TestRandomHistories.
type historyRun struct {
	*rand.Rand
	pair
	model   *model
	writers [2]caller[string] // the first has all indexes
	reading *itemTable        // in the reader, with all indexes

	snapshots []heldSnapshot
	watchers  []*watcher
	compared  int // the successful reads of snapshots
}

// A heldSnapshot is an open snapshot with the model of its moment.
type heldSnapshot struct {
	*table.Snapshot
	model *model
}

func (r *historyRun) closeAll() {
	for _, s := range r.snapshots {
		s.Close()
	}
	for _, w := range r.watchers {
		w.stop()
	}
}

func (r *historyRun) openIn(ctx context.Context, s *store.Store, indexes []*order) (*itemTable, error) {
	var indexers []table.Indexer[item]
	for _, o := range indexes {
		indexers = append(indexers, o.indexer)
	}
	return table.Open[string](ctx, s, "items", indexers...)
}

// open opens the table in both stores. That also deletes its expired records.
func (r *historyRun) open(ctx context.Context) (err error) {
	for i, indexes := range [][]*order{indexOrders, indexOrders[:2]} {
		opened, err := r.openIn(ctx, r.writer, indexes)
		if err != nil {
			return err
		}
		r.writers[i] = caller[string]{r.Rand, opened, indexes, texts, r.model, r.writer}
	}
	if err := r.catchUp(ctx); err != nil {
		return err
	}
	r.reading, err = r.openIn(ctx, r.reader, indexOrders)
	return err
}

func (r *historyRun) catchUp(ctx context.Context) error {
	if r.reader == r.writer || r.reader == r.local {
		return nil
	}
	return awaitCopy(ctx, r.writer, r.reader)
}

func (r *historyRun) step(ctx context.Context) error {
	switch n := r.IntN(100); {
	case n < 40:
		return r.writers[r.IntN(2)].write(ctx)
	case n < 60:
		return r.transact(ctx)
	case n < 70:
		return r.checkWatcher(ctx)
	}
	if err := r.catchUp(ctx); err != nil {
		return err
	}
	return r.look(ctx)
}

// look reads the table and a snapshot, and may open and close one. The reader must have all committed writes.
func (r *historyRun) look(ctx context.Context) error {
	if len(r.snapshots) == 0 || r.IntN(4) == 0 {
		s, err := table.NewSnapshot(ctx, r.reading)
		if err != nil {
			return err
		}
		r.snapshots = append(r.snapshots, heldSnapshot{s, r.model.clone()})
	}
	if i := r.IntN(len(r.snapshots)); len(r.snapshots) > 5 {
		r.snapshots[i].Close()
		r.snapshots = slices.Delete(r.snapshots, i, i+1)
	}

	// An index may be behind, and a read that brought it up to date would wait for an open Update.
	committed := caller[string]{r.Rand, r.reading, nil, texts, r.model, nil}
	if err := committed.read(ctx); err != nil {
		return fmt.Errorf("committed read: %w", err)
	}
	return r.checkSnapshot(ctx, r.IntN(len(r.snapshots)))
}

func (r *historyRun) checkSnapshot(ctx context.Context, i int) error {
	s := r.snapshots[i]
	c := caller[string]{r.Rand, r.reading.At(s.Snapshot), indexOrders, texts, s.model, nil}
	read := c.read
	if r.IntN(10) == 0 {
		read = c.readAll
	}
	err := read(ctx)
	wasReplaced := errors.Is(err, table.ErrHistoryLost) && s.model.replacements < r.model.replacements
	switch {
	case err == nil:
		r.compared++
	case wasReplaced || errors.Is(err, table.ErrIndexNotReady):
		s.Close()
		r.snapshots = slices.Delete(r.snapshots, i, i+1)
	default:
		return fmt.Errorf("snapshot: %w", err)
	}
	return nil
}

// transact runs an Update that may be rolled back, and reads the table from outside between its writes.
func (r *historyRun) transact(ctx context.Context) error {
	if err := errors.Join(r.open(ctx), r.catchUp(ctx)); err != nil {
		return err
	}
	c := r.writers[r.IntN(2)]
	rollback := r.IntN(3) == 0
	var after *model
	err := r.writer.Update(ctx, func(inner context.Context, tx *store.Tx) error {
		after = r.model.clone()
		in := caller[string]{r.Rand, c.table.In(tx), c.indexes, texts, after, nil}
		for range 1 + r.IntN(8) {
			if err := in.write(inner); err != nil {
				return err
			}
			if after.replacements > r.model.replacements { // readers wait for a Drop
				continue
			}
			if err := r.look(ctx); err != nil {
				return err
			}
		}
		if rollback {
			return errRollback
		}
		return nil
	}, c.table.Keys()...)

	if errors.Is(err, errRollback) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("in a transaction: %w", err)
	}
	*r.model = *after
	return nil
}

// A watcher keeps a copy of the table.
type watcher struct {
	next         func() ([]table.Change[string, item], error, bool)
	stop         func()
	records      map[string]item
	replacements int // of the model, when the watcher began
}

// barrierKey is the key of a record whose removal tells a watcher that it has caught up.
const barrierKey = "barrier"

// checkWatcher lets a new or an old watcher catch up, and compares its copy with the model.
func (r *historyRun) checkWatcher(ctx context.Context) error {
	if err := r.open(ctx); err != nil {
		return err
	}

	// Each watcher gets every barrier, so they are numbered.
	r.model.serial++
	barrier := item{Email: fmt.Sprint("#", r.model.serial)}
	writeBarrier := func() error {
		if err := r.writers[0].table.Set(ctx, barrierKey, barrier); err != nil {
			return err
		}
		return errOf(r.writers[0].table.Remove(ctx, barrierKey))
	}

	i := r.IntN(3)
	if i >= len(r.watchers) {
		i = len(r.watchers)
		r.watchers = append(r.watchers, r.newWatcher(ctx, writeBarrier))
	} else if err := writeBarrier(); err != nil {
		return err
	}
	w := r.watchers[i]

	err := w.catchUp(barrier.Email)
	if errors.Is(err, table.ErrHistoryLost) && w.replacements < r.model.replacements {
		w.stop()
		r.watchers = slices.Delete(r.watchers, i, i+1)
		return nil
	}
	want := map[string]item{}
	for key, record := range r.model.records {
		want[key.Text] = record.item
	}
	return compare("the watcher's copy", want, w.records, err)
}

// newWatcher returns a watcher that calls beforeLoad between its snapshot and its load.
func (r *historyRun) newWatcher(ctx context.Context, beforeLoad func() error) *watcher {
	w := &watcher{records: map[string]item{}, replacements: r.model.replacements}
	w.next, w.stop = iter.Pull2(r.reading.Changes(ctx, func(snapshot *itemTable) error {
		if err := beforeLoad(); err != nil {
			return err
		}
		for row, err := range snapshot.Range(ctx, snapshot.ByKey()) {
			if err != nil {
				return err
			}
			w.records[row.Key] = row.Value
		}
		return nil
	}))
	return w
}

// catchUp applies the changes up to the removal of the barrier with the given email.
func (w *watcher) catchUp(barrier string) error {
	for {
		changes, err, _ := w.next()
		if err != nil {
			return err
		}
		for _, c := range changes {
			var known *item
			if record, ok := w.records[c.Key]; ok {
				known = &record
			}
			if err := compare(fmt.Sprintf("the old record %q", c.Key), known, c.Old, nil); err != nil {
				return err
			}
			if c.New != nil {
				w.records[c.Key] = *c.New
				continue
			}
			delete(w.records, c.Key)
			if c.Key == barrierKey && c.Old.Email == barrier {
				return nil
			}
		}
	}
}

func (r *historyRun) load(ctx context.Context) error {
	return errors.Join(r.writers[0].load(ctx, 0), r.writers[0].load(ctx, shortTTL))
}

func (r *historyRun) shrink(ctx context.Context) error {
	c := &r.writers[0]
	limit := max(len(r.model.records)-20, 1)
	after := func(string) table.Query { return c.table.ByKey().Limit(limit) }
	return c.removeRange(ctx, query{order: c.orders()[0], text: "most keys", limit: limit, after: after})
}

// changeIndex drops an index and builds it again, which rewrites the records without changing them.
func (r *historyRun) changeIndex(ctx context.Context) error {
	if _, err := r.writers[1].table.DropIndex(ctx, indexOrders[3].name); err != nil {
		return err
	}
	return r.open(ctx)
}

// vandalize is slow enough to unlock its stripes. It changes every element of a table, and then fails.
var vandalize = script.New[int](`
	for _, member in ipairs(redis.call('ZRANGE', KEYS[2], 0, -1)) do
		redis.call('ZREM', KEYS[2], member)
		redis.call('ZADD', KEYS[2], 0, member .. 'x')
	end
	for _, field in ipairs(redis.call('HKEYS', KEYS[1])) do
		redis.call('HSET', KEYS[1], field, 'x')
	end
	for i = 1, 300000 do end
	return redis.call('NOSUCHCOMMAND')`)

// failScript reads the table while a script changes it in a transaction that is rolled back.
func (r *historyRun) failScript(ctx context.Context) error {
	if r.local != r.reader {
		return nil
	}
	if err := r.open(ctx); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() {
		ended <- r.local.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			return errOf(vandalize.Run(ctx, tx, r.reading.Keys()))
		}, r.reading.Keys()...)
	}()
	for len(ended) == 0 {
		if err := r.look(ctx); err != nil {
			return errors.Join(err, <-ended)
		}
	}
	if err := <-ended; !errors.As(err, new(*script.Error)) {
		return fmt.Errorf("the script has not failed as expected: %w", err)
	}
	return nil
}

// restore replaces all data by a backup of itself, and checks that this ends every snapshot.
func (r *historyRun) restore(ctx context.Context) error {
	if r.local == nil {
		return nil
	}
	var backup bytes.Buffer
	if _, err := r.local.Backup(ctx, &backup); err != nil {
		return err
	}
	if err := errors.Join(r.local.Restore(ctx, &backup), r.catchUp(ctx)); err != nil {
		return err
	}
	r.model.replacements++
	for _, s := range r.snapshots {
		if _, err := r.reading.At(s.Snapshot).Len(ctx); !errors.Is(err, table.ErrHistoryLost) {
			return fmt.Errorf("a snapshot has survived Restore: %w", err)
		}
	}
	return nil
}

// failDisk makes a write whose fsync fails, and reads the table before and after the log is repaired.
func (r *historyRun) failDisk(ctx context.Context) error {
	if r.log == nil {
		return nil
	}
	if err := r.open(ctx); err != nil {
		return err
	}
	r.model.serial++
	key := fmt.Sprint("#", r.model.serial)
	r.log.broken.Store(true)
	switch err := r.writers[0].table.Set(ctx, key, item{Email: key}); {
	case errors.Is(err, store.ErrNotDurable):
		r.model.records[value{Text: key}] = modelRecord{item: item{Email: key}}
	case !errors.Is(err, store.ErrDisk): // background work may have met the failure first
		return fmt.Errorf("a write has not failed as expected: %w", err)
	}

	for range 20 {
		if err := r.look(ctx); err != nil {
			return fmt.Errorf("with a failed disk: %w", err)
		}
	}
	r.log.broken.Store(false)
	return poll(ctx, func() (bool, error) {
		_, err := r.writer.Delete(ctx, "missing")
		return err == nil, nil
	})
}

// TestLoopMeetsNoOwnWrite reads a table in one store, and moves each record ahead through another.
func TestLoopMeetsNoOwnWrite(t *testing.T) {
	const n = 100
	for name, start := range pairs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			p := start(t)
			writer := openUsers(t, p.writer, byVisits)
			require.NoError(t, writer.InsertMany(ctx, newUsers(1, n)...))
			loop := func(ctx context.Context, from, to *userTable, afterWrite func() error) error {
				visits := 0
				for row, err := range from.Range(ctx, byVisits) {
					visits++
					if err != nil || visits > n {
						return fmt.Errorf("visit %d: %w", visits, err)
					}
					if err := errors.Join(to.Update(ctx, row.Key, visit), afterWrite()); err != nil {
						return err
					}
				}
				return compare("the number of visits", n, visits, nil)
			}
			catchUp := func() error { return awaitCopy(ctx, p.writer, p.reader) }
			nothing := func() error { return nil }

			require.NoError(t, loop(ctx, writer, writer, nothing))
			require.NoError(t, p.writer.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
				return loop(ctx, writer.In(tx), writer.In(tx), nothing)
			}, writer.Keys()...))
			require.NoError(t, catchUp())
			require.NoError(t, loop(ctx, openUsers(t, p.reader, byVisits), writer, catchUp))
			require.EqualValues(t, n, must(writer.Count(ctx, byVisits.Equal(3))))
		})
	}
}

func TestSnapshotNeedsDataInProcess(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	users := openUsers(t, connect(t, remote.Options{}, startServer(t, "reside")))
	err := errOf(table.NewSnapshot(ctx, users))
	require.ErrorIs(t, err, errors.ErrUnsupported)
	require.ErrorContains(t, err, "live copy")
	for _, err = range users.Changes(ctx, nil) {
		require.ErrorContains(t, err, `table "users": changes:`)
	}
	require.ErrorIs(t, err, errors.ErrUnsupported)
}

func TestSnapshotNeedsOneShard(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	ctx := t.Context()
	c := clustertest.Start(t, 1, func(_ int, o *cluster.Options) {
		o.Shards = 2
		o.RetryTimeout = testenv.HangTimeout
	})
	tables := func(prefix string) (all []table.AnyTable) {
		for i := range 10 {
			o := table.Options[int]{Prefix: prefix}
			all = append(all, must(table.OpenWith[int](ctx, c.Node(0).Local(), fmt.Sprint(i), o)))
		}
		return all
	}
	err := errOf(table.NewSnapshot(ctx, tables("")...))
	require.ErrorIs(t, err, errors.ErrUnsupported)
	require.ErrorContains(t, err, "hash tag")
	must(table.NewSnapshot(ctx, tables("{shop}:")...)).Close()
}
