package remote_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

// writesOf returns one write of each kind, for a context from WithSync. Each changes the data of s.
func writesOf(t *testing.T, s *store.Store) map[string]func(context.Context) error {
	numbers := must(table.Open[int, int](t.Context(), s, "numbers"))
	jobs := queue.New[int](s, "jobs", queue.Options{})
	list := types.NewList[int](s, "list")
	must(list.PushBack(t.Context(), 1, 2, 3))
	writes := map[string]func(context.Context) error{
		"blocking pop": func(ctx context.Context) error { return errOf(list.WaitPopFront(ctx)) },
		"transaction": func(ctx context.Context) error {
			return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error { return increment(ctx, tx, "n") })
		},
	}
	for name, write := range map[string]func(context.Context, store.DB) error{
		"command": func(ctx context.Context, db store.DB) error { return types.NewString[int](db, "n").Set(ctx, 1) },
		"script": func(ctx context.Context, db store.DB) error {
			return errOf(script.New[int](`return redis.call('INCR', KEYS[1])`).Run(ctx, db, []string{"n"}))
		},
		"table": func(ctx context.Context, db store.DB) error {
			upsert := numbers.Upsert
			if tx, ok := db.(*store.Tx); ok {
				upsert = numbers.In(tx).Upsert
			}
			return upsert(ctx, 1, func(n *int, _ bool) error { return addOne(n) })
		},
		"queue": func(ctx context.Context, db store.DB) error {
			if tx, ok := db.(*store.Tx); ok {
				return errOf(jobs.In(tx).Add(ctx, 1))
			}
			return errOf(jobs.Add(ctx, 1))
		},
	} {
		writes[name] = func(ctx context.Context) error { return write(ctx, s) }
		writes[name+" inside a transaction"] = func(context.Context) error {
			return s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error { return write(store.WithSync(ctx), tx) })
		}
	}
	return writes
}

func TestWithSync(t *testing.T) {
	t.Parallel()
	fake := redistest.New(t, redistest.Options{})
	s := open(t, remote.Options{}, fake.Addr())
	ctx := store.WithSync(t.Context())
	writes := writesOf(t, s)

	before := fake.Store().Position()
	for name, write := range writes {
		err := write(ctx)
		require.ErrorIs(t, err, store.ErrNoBackend, name)
		require.NotErrorIs(t, err, remote.ErrUnknown, name)
	}
	require.Equal(t, before, fake.Store().Position(), "expected no write without a log")

	must(s.Exists(ctx, "n"))
	must(queue.New[int](s, "jobs", queue.Options{}).Stats(ctx))
	must(must(table.Open[int, int](t.Context(), s, "numbers")).Len(ctx))
	require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		return errOf(types.NewList[int](tx, "list").Len(ctx))
	}))

	oracle.NodeAt(t, fake.Addr()).Must("CONFIG SET appendonly yes")
	for name, write := range writes {
		require.NoError(t, write(ctx), name)

		// The first WAITAOF precedes the write.
		before = fake.Store().Position()
		fake.Fault(redistest.Fault{Command: "WAITAOF", Nth: 2, Error: "ERR the disk has failed"})
		require.ErrorIs(t, write(ctx), store.ErrNotDurable, name)
		require.Equal(t, before+1, fake.Store().Position(), name)
	}
}

func TestWithSyncOnRedis(t *testing.T) {
	t.Parallel()
	ctx := store.WithSync(t.Context())
	args := []string{"--appendonly", "yes", "--appendfsync", "always", "--dir", t.TempDir()}
	s := open(t, remote.Options{}, oracle.StartOther(t, "redis-8.0", args...))
	for name, write := range writesOf(t, s) {
		require.NoError(t, write(ctx), name)
	}

	old := open(t, remote.Options{}, oracle.StartRedis(t))
	require.ErrorIs(t, types.NewCounter(old, "n").Set(ctx, 1), store.ErrNoBackend)
}

func TestWithSyncOnShadowInMemory(t *testing.T) {
	s := remote.Shadow(local(t), local(t), func(d remote.Difference) { t.Error(d) })
	t.Cleanup(func() { _ = s.Close() })
	require.NoError(t, types.NewCounter(s, "n").Set(store.WithSync(t.Context()), 1))
}
