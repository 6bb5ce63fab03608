package handles

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/store"
)

// A panickingContext panics in every call of a method from the given call on, as a context does that a web framework has
// recycled.
type panickingContext struct {
	context.Context
	left atomic.Int64 // the number of calls that succeed
}

func (c *panickingContext) Done() <-chan struct{} {
	c.use()
	return c.Context.Done()
}

func (c *panickingContext) Err() error {
	c.use()
	return c.Context.Err()
}

func (c *panickingContext) Value(key any) any {
	c.use()
	return c.Context.Value(key)
}

func (c *panickingContext) use() {
	if c.left.Add(-1) < 0 {
		panic(errCause)
	}
}

// panicAtEveryPoint makes a call once for each use of its context, which panics at that point. The store must work
// afterward. prepare runs before the call, and may start a transaction that lasts for less than a second.
func panicAtEveryPoint(t *testing.T, st storage, prepare func(*store.Store), run func(context.Context, *store.Store) error) {
	for point, reached := int64(0), true; reached; point++ {
		synctest.Test(t, func(t *testing.T) {
			s := openStorage(t, st, vfstest.NewMem())
			prepare(s)
			synctest.Wait()

			ctx := &panickingContext{Context: context.Background()}
			ctx.left.Store(point)
			func() {
				defer func() {
					if v := recover(); v != nil {
						require.Equal(t, errCause, v)
					}
				}()
				if err := run(ctx, s); err != nil {
					require.ErrorIs(t, err, errCause)
				}
			}()
			reached = ctx.left.Load() < 0
			time.Sleep(time.Second)

			limited, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			require.NoError(t, s.Update(limited, pushInTx), "point %d", point)
			require.NoError(t, s.FlushAll(limited), "point %d", point)
		})
	}
}

func push(ctx context.Context, s *store.Store) error   { return errorOf(list(s).PushBack(ctx, "a")) }
func pushInTx(ctx context.Context, tx *store.Tx) error { return errorOf(list(tx).PushBack(ctx, "a")) }

func TestPanickingContextReleasesFlushLock(t *testing.T) {
	panicAtEveryPoint(t, storages[0], func(*store.Store) {}, push)
}

func TestPanickingContextReleasesReservedKeys(t *testing.T) {
	panicAtEveryPoint(t, storage{}, func(*store.Store) {}, func(ctx context.Context, s *store.Store) error {
		return s.Update(ctx, pushInTx, "list")
	})
}

func TestPanickingContextEndsWaitForReservedKeys(t *testing.T) {
	reserve := func(s *store.Store) {
		hold := func(context.Context, *store.Tx) error {
			time.Sleep(time.Millisecond)
			return nil
		}
		go func() { _ = s.Update(context.Background(), hold, "list") }()
	}
	for name, run := range map[string]func(context.Context, *store.Store) error{
		"command":      push,
		"listed key":   func(ctx context.Context, s *store.Store) error { return s.Update(ctx, pushInTx, "list") },
		"unlisted key": func(ctx context.Context, s *store.Store) error { return s.Update(ctx, pushInTx) },
		"command in a transaction": func(ctx context.Context, s *store.Store) error {
			return s.Update(context.Background(), func(_ context.Context, tx *store.Tx) error { return pushInTx(ctx, tx) })
		},
	} {
		t.Run(name, func(t *testing.T) { panicAtEveryPoint(t, storage{}, reserve, run) })
	}
}
