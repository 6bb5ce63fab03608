package table_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

var (
	errRollback   = errors.New("rollback")
	discardLogger = slog.New(slog.DiscardHandler)
)

func openNamed(t *testing.T, s *store.Store, name string) *users {
	t.Helper()
	u, err := table.Open[int64, User](t.Context(), s, name)
	require.NoError(t, err)
	return u
}

func newSnapshot(t *testing.T, tables ...table.AnyTable) *table.Snapshot {
	t.Helper()
	snap, err := table.NewSnapshot(t.Context(), tables...)
	require.NoError(t, err)
	t.Cleanup(snap.Close)
	return snap
}

// nameOf returns the name of a user, or "" if there is none.
func nameOf(t *testing.T, u *users, id int64) string {
	t.Helper()
	record, _, err := u.Get(t.Context(), id)
	require.NoError(t, err)
	return record.Name
}

// waits reports whether call waits for a second in a bubble.
func waits(t *testing.T, call func(ctx context.Context) error) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	err := call(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	require.NoError(t, err)
	return false
}

func TestReadCommittedDuringUpdate(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s, byEmail)
		fill(t, u, 3)
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			require.NoError(t, u.In(tx).Set(ctx, 1, User{Name: "new", Email: "z"}))
			require.NoError(t, u.In(tx).Set(ctx, 4, user(4)))
			require.NoError(t, errorOf(u.In(tx).Remove(ctx, 2)))

			require.Equal(t, "n0001", nameOf(t, u, 1))
			require.Equal(t, []int64{1, 2, 3}, keys(t, u, byEmail))
			row, _, err := u.First(t.Context(), byEmail.Equal(user(2).Email))
			require.NoError(t, err)
			require.EqualValues(t, 2, row.Key)

			require.ErrorIs(t, errorOf2(u.Get(ctx, 1)), store.ErrInTx)
			require.True(t, waits(t, func(ctx context.Context) error {
				return u.Update(ctx, 3, func(*User) error { return errRollback })
			}), "expected a read that leads to a write to wait")
			return nil
		}, u.Keys()...))
		require.Equal(t, []int64{3, 4, 1}, keys(t, u, byEmail))
		require.Zero(t, s.Stats().TableHistory)
	})
}

func TestReadCommittedBesideUpdateOfAllKeys(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s)
		fill(t, u, 1)
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			require.NoError(t, errorOf(tx.Len(ctx)))
			require.NoError(t, errorOf(u.In(tx).Remove(ctx, 1)))
			require.Equal(t, "n0001", nameOf(t, u, 1))
			return nil
		}))
	})
}

// A slowLog is a log whose fsync takes fsyncTime.
type slowLog struct{ persist.MemoryLog }

const fsyncTime = 10 * time.Second

func (l *slowLog) Sync() error {
	time.Sleep(fsyncTime)
	return l.MemoryLog.Sync()
}

func openSlow(t *testing.T) *store.Store {
	durability := store.Durability{Sync: store.SyncAlways, Log: new(slowLog)}
	s, err := store.OpenBackend(t.Context(), store.Options{Durability: durability, Logger: discardLogger})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func TestReadCommittedDuringFsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSlow(t)
		u := open(t, s, byEmail)
		fill(t, u, 2)
		pass(time.Minute)
		require.Zero(t, s.Stats().TableHistory, "expected an idle table to retain nothing")

		var writers sync.WaitGroup
		writers.Go(func() { require.NoError(t, u.Set(t.Context(), 1, User{Name: "new", Email: "z"})) })
		for i := range 500 { // every stripe has an unsynced write
			writers.Go(func() { require.NoError(t, errorOf(types.NewCounter(s, fmt.Sprint(i)).Incr(t.Context()))) })
		}
		synctest.Wait()
		start := time.Now()
		require.Equal(t, "n0001", nameOf(t, u, 1))
		require.Equal(t, []int64{1, 2}, keys(t, u, byEmail))
		snap := newSnapshot(t, u)
		require.Zero(t, time.Since(start))

		writers.Wait()
		require.Equal(t, "new", nameOf(t, u, 1))
		require.Equal(t, "n0001", nameOf(t, u.At(snap), 1))
	})
}

func TestReplicaReadsUpToItsPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary := newStore(t, store.Options{})
		durability := store.Durability{Sync: store.SyncAlways, Log: new(slowLog), Snapshots: new(persist.MemorySnapshots)}
		replica, err := store.OpenBackend(t.Context(), store.Options{Durability: durability, Follower: true})
		require.NoError(t, err)
		defer func() { _ = replica.Close() }()
		go func() { _ = primary.Replicate(t.Context(), replica.Follower(), replicate.Options{}) }()
		pass(time.Minute)

		copied := open(t, replica)
		fill(t, open(t, primary), 1)
		pass(time.Second)
		require.Equal(t, primary.Position(), replica.Position())
		require.Equal(t, "n0001", nameOf(t, copied, 1))
	})
}

func TestSyncedWritesReuseTheirHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		durability := store.Durability{Sync: store.SyncAlways, Log: new(persist.MemoryLog)}
		s, err := store.OpenBackend(t.Context(), store.Options{Durability: durability})
		require.NoError(t, err)
		defer func() { _ = s.Close() }()
		u := open(t, s, byEmail)
		for id := range int64(300) {
			require.NoError(t, u.Set(t.Context(), id, user(id)))
			require.Equal(t, user(id).Name, nameOf(t, u, id))
			require.LessOrEqual(t, s.Stats().TableHistory, int64(2<<10))
		}
		pass(time.Minute)
		require.Zero(t, s.Stats().TableHistory)
	})
}

// replacements are the transactions that replace a table as a whole.
var replacements = map[string]func(ctx context.Context, tx *store.Tx, u *users) error{
	"Drop":   func(ctx context.Context, tx *store.Tx, u *users) error { return u.In(tx).Drop(ctx) },
	"Flush":  func(ctx context.Context, tx *store.Tx, _ *users) error { return tx.Flush(ctx) },
	"SwapDB": func(ctx context.Context, tx *store.Tx, _ *users) error { return tx.SwapDB(ctx, 1, 0) },
	"Rename": func(ctx context.Context, tx *store.Tx, u *users) error {
		return errors.Join(tx.Rename(ctx, u.Keys()[0], "a"), tx.Rename(ctx, u.Keys()[1], "b"))
	},
}

func TestReadCommittedWaitsForUnsyncedReplacement(t *testing.T) {
	for name, replace := range replacements {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := openSlow(t)
				u := open(t, s)
				fill(t, u, 1)
				pass(time.Minute)
				var writer sync.WaitGroup
				writer.Go(func() {
					require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
						return replace(ctx, tx, u)
					}))
				})
				synctest.Wait()
				require.True(t, waits(t, func(ctx context.Context) error { return errorOf2(u.Get(ctx, 1)) }))
				writer.Wait()
			})
		})
	}
}

func TestReplacementEndsSnapshots(t *testing.T) {
	for name, replace := range replacements {
		t.Run(name, func(t *testing.T) {
			bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
				u := open(t, s)
				fill(t, u, 1)
				get := func(u *users) func(context.Context) error {
					return func(ctx context.Context) error { return errorOf2(u.Get(ctx, 1)) }
				}
				update := func(result error, readers ...*users) {
					require.Equal(t, result, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
						require.NoError(t, replace(ctx, tx, u))
						for _, r := range readers {
							require.True(t, waits(t, get(r)))
							require.ErrorIs(t, get(r)(ctx), store.ErrInTx)
						}
						return result
					}))
				}

				update(errRollback, u)
				old := u.At(newSnapshot(t, u))
				update(errRollback, u, old)
				require.Equal(t, []int64{1}, keys(t, old, old.ByKey()))

				update(nil, u, old)
				err := get(old)(t.Context())
				require.ErrorIs(t, err, table.ErrHistoryLost)
				require.ErrorContains(t, err, "the table has been replaced")
				require.Zero(t, s.Stats().TableHistory)
			})
		})
	}
}

func TestSnapshotNoticesFastPaths(t *testing.T) {
	s := newStore(t, store.Options{})
	u := open(t, s)
	fill(t, u, 1)
	old := u.At(newSnapshot(t, u))
	require.NoError(t, errorOf(types.NewHash[string, string](s, u.Keys()[0]).Set(t.Context(), "\x03\x81\x01", "x")))
	require.Equal(t, "n0001", nameOf(t, old, 1))
	require.NoError(t, errorOf(s.Delete(t.Context(), u.Keys()[0])))
	require.ErrorIs(t, errorOf2(old.Get(t.Context(), 1)), table.ErrHistoryLost)
}

func TestSnapshotStopsClock(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s, byEmail)
		require.NoError(t, u.SetFor(t.Context(), 1, user(1), time.Minute))
		old := u.At(newSnapshot(t, u))
		pass(time.Hour)
		require.Empty(t, keys(t, u, byEmail))
		require.Equal(t, []int64{1}, keys(t, old, byEmail))
		ttl, _, err := old.TTL(t.Context(), 1)
		require.NoError(t, err)
		require.Equal(t, time.Minute, ttl)
	})
}

func TestSnapshotMisuse(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{})
	u := open(t, s)
	fill(t, u, 1)
	snap := newSnapshot(t, u)
	old := u.At(snap)

	for _, err := range []error{
		old.Set(ctx, 1, user(1)),
		old.Update(ctx, 1, func(*User) error { return nil }),
		errorOf(old.Add(ctx, user)),
		errorOf(old.RemoveRange(ctx, old.ByKey())),
		old.Drop(ctx),
	} {
		require.ErrorIs(t, err, store.ErrReadOnly)
		require.ErrorContains(t, err, "a snapshot is read-only")
	}

	indexed := open(t, s, byEmail)
	require.Equal(t, "n0001", nameOf(t, indexed.At(snap), 1), "expected any Table of the same stored table to work")
	require.ErrorIs(t, errorOf(indexed.At(snap).Count(ctx, byEmail)), table.ErrIndexNotReady)

	foreign := open(t, newStore(t, store.Options{}))
	for _, other := range []*users{openNamed(t, s, "other").At(snap), foreign.At(snap), u.At(nil)} {
		require.ErrorIs(t, errorOf2(other.Get(ctx, 1)), store.ErrOptions)
	}
	require.ErrorIs(t, errorOf(table.NewSnapshot(ctx, u, foreign)), errors.ErrUnsupported)
	for _, tables := range [][]table.AnyTable{nil, {nil}, {u, (*users)(nil)}, {old}} {
		require.ErrorIs(t, errorOf(table.NewSnapshot(ctx, tables...)), store.ErrOptions)
	}
	require.NoError(t, s.Update(ctx, func(ctx context.Context, _ *store.Tx) error {
		require.ErrorIs(t, errorOf(table.NewSnapshot(ctx, u)), store.ErrInTx)
		return errorOf2(old.Get(ctx, 1))
	}, u.Keys()...))

	later := u.At(newSnapshot(t, u))
	snap.Close()
	snap.Close()
	require.ErrorIs(t, errorOf(old.Len(ctx)), store.ErrTxDone)
	require.Equal(t, "n0001", nameOf(t, later, 1))
	require.NoError(t, s.Close())
	require.ErrorIs(t, errorOf(later.Len(ctx)), store.ErrClosed)
}

// rewrite replaces the record with the key 1 until its old values amount to about the given number of bytes.
func rewrite(t *testing.T, u *users, bytes int) {
	for i := range bytes / 1000 {
		require.NoError(t, u.Set(t.Context(), 1, User{Name: fmt.Sprint(i), Team: strings.Repeat("x", 950)}))
	}
}

func TestBudgetEndsOldestReader(t *testing.T) {
	const budget = 1 << 20
	bubble(t, store.Options{MaxTableHistory: budget}, func(t *testing.T, s *store.Store) {
		idle := openNamed(t, s, "idle")
		busy := openNamed(t, s, "busy")
		fill(t, busy, 1)
		forgotten := idle.At(newSnapshot(t, idle))
		rewrite(t, idle, budget*3/4)
		require.InDelta(t, budget*3/4, s.Stats().TableHistory, budget/8)

		snap := newSnapshot(t, busy)
		rewrite(t, busy, budget/2)
		require.LessOrEqual(t, s.Stats().TableHistory, int64(budget))
		require.Equal(t, "n0001", nameOf(t, busy.At(snap), 1))
		err := errorOf(forgotten.Len(t.Context()))
		require.ErrorIs(t, err, table.ErrHistoryLost)
		require.ErrorContains(t, err, "MaxTableHistory")

		snap.Close()
		pass(time.Minute)
		require.Zero(t, s.Stats().TableHistory, "expected the lost snapshot to retain nothing")
		require.ErrorIs(t, errorOf2(forgotten.Get(t.Context(), 1)), table.ErrHistoryLost)
	})
}

func TestUnreachableSnapshotIsClosed(t *testing.T) {
	s := newStore(t, store.Options{})
	u := open(t, s)
	snap, err := table.NewSnapshot(t.Context(), u)
	require.NoError(t, err)
	old := u.At(snap)
	fill(t, u, 1)
	for range 3 {
		runtime.GC()
		require.Empty(t, keys(t, old, old.ByKey()), "expected the result of At to keep the snapshot open")
	}
	require.Eventually(t, func() bool {
		runtime.GC()
		return s.Stats().TableHistory == 0
	}, testenv.HangTimeout, time.Millisecond)
}

func TestReadersWaitForUpdateBeyondBudget(t *testing.T) {
	const budget = 64 << 10
	bubble(t, store.Options{MaxTableHistory: budget}, func(t *testing.T, s *store.Store) {
		u := open(t, s)
		for _, records := range []int64{1, 100} {
			require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				large := User{Name: strings.Repeat("x", 2*budget/int(records))}
				for i := range 2 * records { // the second write of each record retains the first
					require.NoError(t, u.In(tx).Set(ctx, i%records, large))
				}
				require.LessOrEqual(t, s.Stats().TableHistory, int64(budget))
				require.True(t, waits(t, func(ctx context.Context) error { return errorOf2(u.Get(ctx, 0)) }))
				return nil
			}, u.Keys()...))
			require.Len(t, keys(t, u, u.ByKey()), int(records))
		}
	})
}

func TestSnapshotsShareHistory(t *testing.T) {
	s := newStore(t, store.Options{})
	u := open(t, s, byEmail)
	var all []*table.Snapshot
	for id := range int64(1000) {
		all = append(all, newSnapshot(t, u))
		require.NoError(t, u.Set(t.Context(), id, user(id)))
	}
	allocated := testenv.Allocated(func() {
		for id := int64(999); id >= 0; id-- {
			row, ok, err := u.At(all[id]).First(t.Context(), byEmail.From(user(id-1).Email))
			if err != nil || ok != (id > 0) || row.Key != max(id-1, 0) {
				t.Fatalf("snapshot %d: got the key %d, %t, %v", id, row.Key, ok, err)
			}
		}
	})
	require.Less(t, s.Stats().TableHistory, int64(500<<10))
	require.Less(t, allocated, testenv.Race[int64](200<<20, 60<<20), "expected no index for each snapshot")

	for _, snap := range all[:900] {
		snap.Close()
	}
	require.Less(t, s.Stats().TableHistory, int64(100<<10))
}

// TestTransfers moves points between the records of two tables, while snapshots, committed reads and watchers check
// that they see whole transactions.
func TestTransfers(t *testing.T) {
	type accounts = table.Table[int64, int64]
	const size = 80
	byPoints := table.NewIndex("points", func(points int64) int64 { return points })
	sum := func(ctx context.Context, a *accounts) (total int64) {
		rows, _, err := a.Page(ctx, byPoints)
		require.NoError(t, err)
		require.Len(t, rows, size)
		for _, row := range rows {
			total += row.Value
		}
		return total
	}

	ctx := t.Context()
	durability := store.Durability{Sync: store.SyncAlways, Log: new(persist.MemoryLog)}
	s, err := store.OpenBackend(ctx, store.Options{Durability: durability, Logger: discardLogger})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	var tables [2]*accounts
	for i := range tables {
		tables[i], err = table.Open[int64](ctx, s, fmt.Sprint(i), byPoints)
		require.NoError(t, err)
		for key := range int64(size) {
			require.NoError(t, tables[i].Set(ctx, key, 0))
		}
	}
	a, b := tables[0], tables[1]

	// Each commit adds a point to a, and takes one from b.
	var acknowledged atomic.Int64
	transfer := func(r *rand.Rand) {
		err := s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			add := func(to *accounts, n int64) {
				require.NoError(t, to.In(tx).Update(ctx, r.Int64N(size), func(points *int64) error { *points += n; return nil }))
				runtime.Gosched()
			}
			add(a, 1000)
			add(b, -1)
			if r.IntN(50) == 0 { // the rollback takes several batches
				for range 200 {
					add(a, 1000)
				}
				return errRollback
			}
			add(a, -999)
			return nil
		}, append(a.Keys(), b.Keys()...)...)
		if err != errRollback {
			require.NoError(t, err)
			acknowledged.Add(1)
		}
	}

	const writers = 3
	transfers := testenv.Short(500, 50)
	var writing, reading, watching sync.WaitGroup
	var done atomic.Bool
	for i := range writers {
		r := testenv.Rand(t, i)
		writing.Go(func() {
			for range transfers {
				transfer(r)
			}
		})
	}
	for range 2 {
		reading.Go(func() {
			for !done.Load() {
				before := acknowledged.Load()
				committed := sum(ctx, a)
				require.GreaterOrEqual(t, committed, before)
				require.LessOrEqual(t, committed, acknowledged.Load()+writers)

				snap, err := table.NewSnapshot(ctx, a, b)
				require.NoError(t, err)
				commits := sum(ctx, a.At(snap))
				require.GreaterOrEqual(t, commits, before)
				runtime.Gosched()
				require.Equal(t, -commits, sum(ctx, b.At(snap)))
				require.Len(t, keys(t, a.At(snap), byPoints), size)
				snap.Close()
			}
		})
		loaded := make(chan bool)
		watching.Go(func() {
			var total int64
			load := func(snapshot *accounts) error {
				close(loaded)
				total = sum(ctx, snapshot)
				return nil
			}
			for changes, err := range a.Changes(ctx, load) {
				require.NoError(t, err)
				if changes[0].New == nil {
					break
				}
				before := total
				for _, c := range changes {
					total += *c.New - *c.Old
				}
				require.Equal(t, before+1, total)
			}
			require.Equal(t, acknowledged.Load(), total)
		})
		<-loaded
	}

	writing.Wait()
	done.Store(true)
	reading.Wait()
	require.NoError(t, errorOf(a.Remove(ctx, 0))) // ends the watchers
	watching.Wait()
}
