package queue

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/queue"
)

func errorOf[T any](_ T, err error) error { return err }

func connectTo(t *testing.T, addr, user string) *store.Store {
	o := remote.Options{Addresses: []string{addr}}
	if user != "" {
		o.Username = user
		o.Password = "password"
	}
	s := remote.New(o)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func addInTx(t *testing.T, s *store.Store, q *queue.Queue[int]) error {
	return s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error { return errorOf(q.In(tx).Add(ctx, 1)) })
}

func TestEvictingServerGetsNoJobs(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
	defer cancel()
	addr := oracle.StartRedis(t, "--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lru")
	admin := oracle.NodeAt(t, addr)
	s := connectTo(t, addr, "")
	q := queue.New[int](s, "q", patient())
	const remedy = `add "evictable-keys" to Options.Accept`
	require.ErrorContains(t, errorOf(q.Add(ctx, 1)), remedy)
	require.ErrorContains(t, errorOf(q.AddMany(ctx, []int{1}, nil)), remedy)
	require.ErrorContains(t, addInTx(t, s, q), remedy)
	require.ErrorContains(t, q.Repeat(ctx, queue.Schedule{Name: "s", Every: time.Second}, 1), remedy)
	require.Equal(t, "0", admin.Must("DBSIZE"))

	add(t, queue.New[int](s, "q", queue.Options{Accept: "evictable-keys"}), 1)
	jobs := make(chan queue.Job[int], 2)
	start(t, q, 1, sendTo(jobs, nil))
	receive(t, jobs)

	admin.Must("CONFIG SET maxmemory-policy volatile-lru")
	require.NoError(t, addInTx(t, s, q))
}

func TestUnprefixedJobsAndPermissions(t *testing.T) {
	t.Parallel()
	addr := oracle.StartRedis(t)
	admin := oracle.NodeAt(t, addr)
	s := connectTo(t, addr, "")
	add(t, queue.New[int](s, "q", queue.Options{}), 1)
	prefixed := queue.Options{Prefix: "{shop}:"}
	require.ErrorIs(t, addInTx(t, s, queue.New[int](s, "q", prefixed)), store.ErrOptions)

	admin.Must("ACL SETUSER shop on >password ~{shop}:* &* +@all -info")
	add(t, queue.New[int](connectTo(t, addr, "shop"), "q", prefixed), 1)
	require.Equal(t, "[]", admin.Ask("ACL LOG"))
}
