package remote_test

import (
	"context"
	"io"
	"iter"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

func TestLoopsThatWrite(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	rounds := testenv.Long(9, 3)
	t.Run("local", func(t *testing.T) {
		s := local(t)
		storetest.CheckLoops(t, s, s, 10*rounds)
	})
	t.Run("two clients", func(t *testing.T) {
		addr := served(t)
		storetest.CheckLoops(t, open(t, remote.Options{}, addr), open(t, remote.Options{}, addr), rounds)
	})
	t.Run("near cache", func(t *testing.T) {
		s := open(t, remote.Options{Near: remote.Near{Patterns: []string{"*"}}}, served(t))
		storetest.CheckLoops(t, s, s, rounds)
	})
	t.Run("redis", func(t *testing.T) {
		s := open(t, remote.Options{}, oracle.StartRedis(t))
		storetest.CheckLoops(t, s, s, rounds)
	})
}

// TestLoopsBesideConcurrentWriters checks that other goroutines neither fail a loop nor deadlock with it.
func TestLoopsBesideConcurrentWriters(t *testing.T) {
	const loopLength = 600 // several batches
	for name, s := range map[string]*store.Store{"local": local(t), "remote": open(t, remote.Options{}, served(t))} {
		ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
		defer cancel()
		list, set := types.NewList[int](s, "list"), types.NewZSet[int](s, "set")
		for v := range loopLength {
			must(list.PushBack(ctx, v))
			must(set.Add(ctx, v, float64(v)))
		}

		writing, stop := context.WithCancel(ctx)
		write := func(ctx context.Context, db store.DB, i int) {
			_, _, _ = list.In(db).Move(ctx, list.In(db), types.Front, types.Back)
			_, _ = set.In(db).Add(ctx, i%loopLength, float64(i*31%loopLength))
		}
		var writers sync.WaitGroup
		writers.Go(func() {
			for i := 0; writing.Err() == nil; i++ {
				write(writing, s, i)
			}
		})
		writers.Go(func() {
			for i := 0; writing.Err() == nil; i++ {
				_ = s.Update(writing, func(ctx context.Context, tx *store.Tx) error {
					write(ctx, tx, i)
					return []error{nil, io.EOF}[i%2]
				}, "list", "set")
			}
		})
		members := func(yield func(int, error) bool) {
			set.All(ctx)(func(m types.Scored[int], err error) bool { return yield(m.Member, err) })
		}
		for range testenv.Race(5, 20) {
			for _, all := range []iter.Seq2[int, error]{list.All(ctx), list.Backward(ctx), members} {
				var yielded []int
				for v, err := range all {
					require.NoError(t, err, name)
					yielded = append(yielded, v)
					runtime.Gosched()
				}

				// On a server, a write may be in flight when a loop begins.
				if name == "local" {
					slices.Sort(yielded)
					require.Equal(t, loopLength, len(yielded))
					require.Equal(t, loopLength, len(slices.Compact(yielded)))
				}
			}
		}
		stop()
		writers.Wait()
	}
}
