package queue

import (
	"context"
	"errors"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

// This file tests the writes that handlers and schedules make to a full store.

func openOrders(t *testing.T, s *store.Store) *table.Table[int64, string] {
	byStatus := table.NewIndex("status", func(status string) string { return status })
	orders, err := table.Open[int64, string](t.Context(), s, "orders", byStatus)
	require.NoError(t, err)
	return orders
}

func testFullWrites(t *testing.T, s fullStore) {
	orders := openOrders(t, s.Store)
	next := queue.New[int](s.Store, "next", patient())
	text := types.NewString[string](s, "text")
	ctx := s.handlerContext(t)

	runScript := func(source string) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := script.New[int64](source).Run(ctx, s, []string{"runs"})
			return err
		}
	}
	for name, write := range map[string]func(context.Context) error{
		"string":  func(ctx context.Context) error { return text.Set(ctx, "value") },
		"record":  func(ctx context.Context) error { return orders.Set(ctx, 1, "shipped") },
		"script":  runScript("return redis.call('INCR', KEYS[1])"),
		"shebang": runScript("#!lua flags=allow-stale\nreturn redis.call('INCR', KEYS[1])"),
		"job in a transaction": func(ctx context.Context) error {
			return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
				_, err := next.In(tx).AddWith(ctx, 1, queue.JobOptions{Timeout: time.Hour})
				return err
			})
		},
		"watch": func(ctx context.Context) error {
			w, err := s.Watch(ctx, "runs")
			require.NoError(t, err)
			defer w.Close()
			return w.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
				_, err := types.NewCounter(tx, "runs").Incr(ctx)
				return err
			})
		},
	} {
		require.ErrorIs(t, write(t.Context()), s.errFull, "%s: expected only handlers to exceed the limit", name)
		require.NoError(t, write(ctx), name)
	}

	status, _, err := orders.Get(ctx, 1)
	require.NoError(t, err)
	require.Equal(t, "shipped", status)
	require.Equal(t, queue.Stats{Ready: 1}, depth(t, next))

	// Results and errors are those of a store with room.
	n, err := types.NewCounter(s, "runs").Add(ctx, math.MaxInt64-4)
	require.NoError(t, err)
	require.Equal(t, int64(math.MaxInt64-1), n)
	_, err = types.NewList[int](s, "text").PushBack(ctx, 1)
	require.ErrorIs(t, err, store.ErrWrongType)
}

// testFullTransactions checks that concurrent transactions lose no update.
func testFullTransactions(t *testing.T, s fullStore) {
	jobs := testenv.Short(100, 30)
	orders := openOrders(t, s.Store)
	total := types.NewString[int](s, "total")
	var lastID atomic.Int64
	s.drain(t, jobs, 4, func(ctx context.Context) error {
		id := lastID.Add(1)
		return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			n, _, err := total.In(tx).Get(ctx)
			if err != nil {
				return err
			}
			return errors.Join(total.In(tx).Set(ctx, n+1), orders.In(tx).Insert(ctx, id, "shipped"))
		})
	})
	n, _, err := total.Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, jobs, n)
}

// fillAllowance adds keys of 10 KB until s rejects one, and returns their number.
func (s fullStore) fillAllowance(ctx context.Context, t *testing.T) int {
	value := strings.Repeat("x", 10_000)
	for n := range 300 {
		if err := types.NewString[string](s, "fill"+strconv.Itoa(n)).Set(ctx, value); err != nil {
			require.ErrorIs(t, err, s.errFull)
			return n
		}
	}
	t.Fatal("a handler has added 3 MB to a full store")
	return 0
}

// testFullNetGrowth checks that only the data that remains counts toward the allowance.
func testFullNetGrowth(t *testing.T, s fullStore) {
	ctx := s.handlerContext(t)
	value := strings.Repeat("x", 10_000)
	errRollback := errors.New("rollback")
	for i := range 200 {
		require.NoError(t, types.NewString[string](s, "replaced").Set(ctx, value))
		err := s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			require.NoError(t, types.NewString[string](tx, "undone"+strconv.Itoa(i)).Set(ctx, value))
			return errRollback
		})
		require.ErrorIs(t, err, errRollback)
	}
	require.Positive(t, s.fillAllowance(ctx, t))
}

// testFullSchedule checks that a schedule starts, even after the handlers of another queue have used their allowance.
func testFullSchedule(t *testing.T, s fullStore) {
	s.fillAllowance(s.handlerContext(t), t)
	chores := queue.New[int](s.Store, "chores", patient())
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- chores.Repeat(ctx, queue.Schedule{Name: "purge", Every: time.Second}, 0) }()
	require.Eventually(t, func() bool { return depth(t, chores).Ready > 0 }, hangTimeout, 10*time.Millisecond)
	stop()
	require.NoError(t, receive(t, stopped))
}

func TestFullRedisWithoutInfo(t *testing.T) {
	t.Parallel()
	addr := oracle.StartRedis(t)
	oracle.NodeAt(t, addr).Must("ACL SETUSER default -info")
	testFullNetGrowth(t, fullServer(t, addr))
}

func TestFullRedisWithoutStatistics(t *testing.T) {
	t.Parallel()
	addr := oracle.StartRedis(t)
	server := oracle.NodeAt(t, addr)
	server.Must("ACL SETUSER default -info -memory")
	s := fullServer(t, addr)
	ctx := s.handlerContext(t)
	require.Greater(t, s.fillAllowance(ctx, t), 100)

	server.Must("CONFIG SET maxmemory 0")
	require.NoError(t, types.NewString[int](s, "k").Set(ctx, 1))
	s.fill()
	require.Greater(t, s.fillAllowance(ctx, t), 100, "expected a new allowance after the server had room")
}

// In the outage, each job stores an error, which takes the store far beyond its limit.
func TestFullStoreDrainsAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 1 << 20
		s := backend.Memory(t).Open(t)
		s.SetMaxMemory(limit, store.NoEviction)
		orders := openOrders(t, s)
		shipping := queue.New[int64](s, "shipping", queue.Options{})
		var placed int64
		place := func(ctx context.Context, tx *store.Tx) error {
			_, err := shipping.In(tx).Add(ctx, placed)
			return errors.Join(err, orders.In(tx).Insert(ctx, placed, "placed"))
		}
		for s.Update(t.Context(), place) == nil {
			placed++
		}

		start(t, shipping, 4, func(ctx context.Context, job queue.Job[int64]) error {
			if job.Attempt == 1 {
				return errors.Join(errors.New("the carrier is down"), orders.Set(ctx, job.Value, "packed"))
			}
			return orders.Set(ctx, job.Value, "shipped")
		})
		time.Sleep(10 * time.Minute)
		require.Equal(t, placed, shipping.Counts().Succeeded)
		require.NoError(t, s.Update(t.Context(), place))
	})
}

// Each job frees more in one table than it adds to another. The backlog is far larger than the margin.
func TestFullStoreDrainsJobsThatMoveData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := backend.Memory(t).Open(t)
		s.SetMaxMemory(16<<20, store.NoEviction)
		orders, err := table.Open[int64, string](t.Context(), s, "orders")
		require.NoError(t, err)
		receipts, err := table.Open[int64, string](t.Context(), s, "receipts")
		require.NoError(t, err)
		archiving := queue.New[int64](s, "archiving", queue.Options{})
		order := strings.Repeat("x", 4000)
		var placed int64
		place := func(ctx context.Context, tx *store.Tx) error {
			_, err := archiving.In(tx).Add(ctx, placed)
			return errors.Join(err, orders.In(tx).Insert(ctx, placed, order))
		}
		for s.Update(t.Context(), place) == nil {
			placed++
		}

		start(t, archiving, 4, func(ctx context.Context, job queue.Job[int64]) error {
			return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
				_, err := orders.In(tx).Remove(ctx, job.Value)
				return errors.Join(err, receipts.In(tx).Set(ctx, job.Value, order[:3000]))
			})
		})
		time.Sleep(time.Second)
		require.Equal(t, queue.Counts{Succeeded: placed}, archiving.Counts())
		require.NoError(t, s.Update(t.Context(), place))
	})
}

func TestPeriodicJobWritesAfterOtherJobsHaveUsedAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := fullMemory(t)
		q := queue.New[int](s.Store, "chores", queue.Options{})
		_, err := q.Add(t.Context(), 0)
		require.NoError(t, err)
		s.fill()

		periodic := make(chan error, 1)
		start(t, q, 1, func(ctx context.Context, job queue.Job[int]) error {
			if job.Scheduled.IsZero() {
				s.fillAllowance(ctx, t)
			} else {
				periodic <- types.NewString[int](s, "purging").Set(ctx, 1)
			}
			return nil
		})
		ctx, stop := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer stop()
		require.NoError(t, q.Repeat(ctx, queue.Schedule{Name: "purge", Every: time.Second}, 1))
		require.NoError(t, receive(t, periodic))
	})
}
