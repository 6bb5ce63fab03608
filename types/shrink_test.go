package types_test

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// shrinking holds the functions that add and remove elements for one collection type.
type shrinking struct {
	name      string
	add, take func(ctx context.Context, s *store.Store, key string, elements []string) error
}

func shrinkings() []shrinking {
	return []shrinking{
		{"hash", setFields, removeFields},
		{"hash with field TTLs", setFieldsForAnHour, removeFields},
		{"set", func(ctx context.Context, s *store.Store, key string, elements []string) error {
			_, err := types.NewSet[string](s, key).Add(ctx, elements...)
			return err
		}, func(ctx context.Context, s *store.Store, key string, elements []string) error {
			_, err := types.NewSet[string](s, key).PopN(ctx, int64(len(elements)))
			return err
		}},
		{"zset", func(ctx context.Context, s *store.Store, key string, elements []string) error {
			scored := make([]types.Scored[string], len(elements))
			for i, e := range elements {
				scored[i] = types.Scored[string]{Member: e, Score: float64(i)}
			}
			_, err := types.NewZSet[string](s, key).AddMany(ctx, scored...)
			return err
		}, func(ctx context.Context, s *store.Store, key string, elements []string) error {
			_, err := types.NewZSet[string](s, key).PopMinN(ctx, int64(len(elements)))
			return err
		}},
		{"list", func(ctx context.Context, s *store.Store, key string, elements []string) error {
			_, err := types.NewList[string](s, key).PushBack(ctx, elements...)
			return err
		}, func(ctx context.Context, s *store.Store, key string, elements []string) error {
			_, err := types.NewList[string](s, key).PopFrontN(ctx, int64(len(elements)))
			return err
		}},
	}
}

func setFields(ctx context.Context, s *store.Store, key string, elements []string) error {
	for _, e := range elements {
		if _, err := types.NewHash[string, string](s, key).Set(ctx, e, e); err != nil {
			return err
		}
	}
	return nil
}

func setFieldsForAnHour(ctx context.Context, s *store.Store, key string, elements []string) error {
	if err := setFields(ctx, s, key, elements); err != nil {
		return err
	}
	_, err := types.NewHash[string, string](s, key).ExpireFields(ctx, time.Hour, store.Always, elements...)
	return err
}

func removeFields(ctx context.Context, s *store.Store, key string, elements []string) error {
	_, err := types.NewHash[string, string](s, key).Remove(ctx, elements...)
	return err
}

// heap returns the live heap size, after collecting twice to empty the pools.
func heap() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestShrunkCollectionsFreeMemory removes all but one of 10,000 elements and checks both the store's accounting and
// the Go heap.
func TestShrunkCollectionsFreeMemory(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	const keys, maxBytes = 20, 10 << 10
	elements := make([]string, 10_000)
	for i := range elements {
		elements[i] = fmt.Sprintf("element:%08d", i)
	}
	for _, c := range shrinkings() {
		t.Run(c.name, func(t *testing.T) {
			s, ctx := newStore(t), t.Context()
			before := heap()
			for k := range keys {
				require.NoError(t, c.add(ctx, s, fmt.Sprint("k", k), elements))
			}
			full := (heap() - before) / keys
			for k := range keys {
				require.NoError(t, c.take(ctx, s, fmt.Sprint("k", k), elements[1:]))
			}
			left := (heap() - before) / keys
			said, _, err := s.MemoryUsage(ctx, "k0")
			require.NoError(t, err)
			t.Logf("%d bytes, then %d, accounted %d", full, left, said)
			require.Less(t, said, int64(maxBytes))
			require.Less(t, left, int64(maxBytes))
			runtime.KeepAlive(s)
		})
	}
}
