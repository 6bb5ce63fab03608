package queue

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

// order stores an order and adds its job in one transaction. It returns the number of runs.
func order(ctx context.Context, s *store.Store, q *queue.Queue[int], key string, o queue.JobOptions) (runs int, err error) {
	err = s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		runs++
		if err := types.NewString[string](tx, key).Set(ctx, "paid"); err != nil {
			return err
		}
		_, err := q.In(tx).AddWith(ctx, 1, o)
		return err
	}, key)
	return runs, err
}

func testBusyTransactions(t *testing.T, b backend.Backend) {
	const callers, each = 16, 12
	s := b.Open(t)
	q, jobs := queue.New[int](s, "busy", patient()), make(chan queue.Job[int], callers*each)
	stop := start(t, q, 8, sendTo(jobs, nil))
	var runs atomic.Int64
	var all sync.WaitGroup
	for c := range callers {
		all.Go(func() {
			for i := range each {
				key := fmt.Sprint("{busy}:order:", c, ":", i)
				n, err := order(t.Context(), s, q, key, []queue.JobOptions{
					{}, {Delay: time.Millisecond}, {Headers: map[string]string{"a": "b"}}, {UniqueID: key},
				}[i%4])
				if runs.Add(int64(n)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	if len(b.Addrs) > 0 {
		require.EqualValues(t, callers*each, runs.Load())
	}
	headers, unique := 0, 0
	for range callers * each {
		job := receive(t, jobs)
		headers, unique = headers+len(job.Headers()), unique+min(len(job.UniqueID), 1)
	}
	require.Equal(t, []int{callers * each / 4, callers * each / 4}, []int{headers, unique})
	require.NoError(t, stop())
	requireNoKeys(t, s, "busy")
}

func testUniqueInTransaction(t *testing.T, b backend.Backend) {
	s, o := b.Open(t), queue.JobOptions{UniqueID: "a"}
	q := queue.New[int](s, "twice", patient())
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		first, err := q.In(tx).AddWith(ctx, 1, o)
		require.NoError(t, err)
		second, err := q.In(tx).AddWith(ctx, 2, o)
		require.ErrorIs(t, err, queue.ErrDuplicate)
		require.Equal(t, first, second)
		return nil
	}))
	_, err := order(t.Context(), s, q, "{twice}:order", o)
	require.ErrorIs(t, err, queue.ErrDuplicate)
	require.ErrorIs(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		_, err := q.In(tx).Add(ctx, 3)
		return err
	}), store.ErrReadOnly)
	require.Equal(t, queue.Stats{Ready: 1}, depth(t, q))
}

func TestUniqueIDTakenBeforeCommit(t *testing.T) {
	t.Parallel()
	s, o := backend.Redis(t).Open(t), queue.JobOptions{UniqueID: "a"}
	q := queue.New[int](s, "q", patient())
	var errs []error
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		_, err := q.In(tx).AddWith(ctx, 1, o)
		errs = append(errs, err)
		_, _ = q.AddWith(t.Context(), 2, o)
		return types.NewString[int](tx, "order").Set(ctx, len(errs))
	}))
	require.Len(t, errs, 2)
	require.NoError(t, errs[0])
	require.ErrorIs(t, errs[1], queue.ErrDuplicate)
	require.Equal(t, queue.Stats{Ready: 1}, depth(t, q))
}

// TestTransactionIsAllOrNothing checks the causes that would make one command fail inside EXEC.
func TestTransactionIsAllOrNothing(t *testing.T) {
	t.Parallel()
	b := backend.Redis(t)
	node, headers := oracle.NodeAt(t, b.Addrs[0]), map[string]string{"a": "b"}
	for i, c := range []struct {
		setup, rights string
		job           queue.JobOptions
		want          string // part of the error
	}{
		{"PING", "~*", queue.JobOptions{}, ""}, // no channels
		{"PING", "~*", queue.JobOptions{UniqueID: "a", Delay: time.Hour}, ""},
		{"SET queue:{q}:ready x", "~*", queue.JobOptions{}, "another type"},
		{"SET queue:{q}:scheduled x", "~*", queue.JobOptions{Delay: time.Hour}, "another type"},
		{"SET queue:{q}:meta x", "~*", queue.JobOptions{Headers: headers}, "another type"},
		{"SET queue:{q}:unique x", "~*", queue.JobOptions{UniqueID: "a"}, "another type"},
		{"PING", "~order", queue.JobOptions{}, "permissions"},
		{"PING", "~order %R~queue:*", queue.JobOptions{}, "permissions"},
		{"PING", "~* -rpush", queue.JobOptions{}, "permissions"},
		{"PING", "~* -hset", queue.JobOptions{Headers: headers}, "permissions"},
		{"PING", "~* -hset", queue.JobOptions{UniqueID: "a"}, "permissions"},
	} {
		for _, line := range []string{"FLUSHALL", c.setup, "ACL SETUSER app reset on >pw +@all " + c.rights} {
			node.Must(line)
		}
		before := node.Must("DBSIZE")
		s := remote.New(remote.Options{Addresses: b.Addrs, Username: "app", Password: "pw"})
		q := queue.New[int](s, "q", patient())
		if _, err := order(t.Context(), s, q, "order", c.job); c.want == "" {
			require.NoError(t, err, "case %d", i)
			require.EqualValues(t, 1, depth(t, q).Ready+depth(t, q).Delayed)
		} else {
			require.ErrorContains(t, err, c.want, "case %d", i)
			require.NotErrorIs(t, err, remote.ErrUnknown, "case %d", i)
			require.Equal(t, before, node.Must("DBSIZE"), "case %d", i)
		}
		require.NoError(t, s.Close())
	}
}
