package store_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

const txMemoryLimit = 256 << 10

// setKB stores a string of about a kilobyte at key.
func setKB(ctx context.Context, db store.DB, key string) error {
	return types.NewString[string](db, key).Set(ctx, strings.Repeat("v", 1000))
}

// fillUp writes keys until the store is above its limit, and returns them.
func fillUp(t *testing.T, s *store.Store, prefix string) (keys []string) {
	for s.Stats().Memory <= txMemoryLimit {
		key := fmt.Sprint(prefix, len(keys))
		require.NoError(t, setKB(t.Context(), s, key))
		keys = append(keys, key)
	}
	return keys
}

// TestSlowUpdatesKeepMemoryLimit lets many transactions make a small write before any of them makes a large one.
func TestSlowUpdatesKeepMemoryLimit(t *testing.T) {
	for _, policy := range []store.Policy{store.NoEviction, store.AllKeysLRU} {
		inBubble(t, store.Options{MaxMemory: txMemoryLimit, Eviction: policy}, func(t *testing.T, s *store.Store) {
			var failed atomic.Int64
			var wg sync.WaitGroup
			for i, key := range numbered("k", 1000) {
				wg.Go(func() {
					err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
						err := types.NewCounter(tx, key).Set(ctx, 0)
						time.Sleep(time.Duration(1+i) * time.Millisecond)
						return cmp.Or(err, setKB(ctx, tx, key))
					}, key)
					if err != nil {
						failed.Add(1)
					}
				})
			}
			wg.Wait()
			require.InEpsilon(t, txMemoryLimit, s.Stats().Memory, 0.03)
			require.Equal(t, policy == store.NoEviction, failed.Load() > 0)
		})
	}
}

func TestFreedMemoryIsAvailableAtCommit(t *testing.T) {
	for _, result := range []error{nil, errNo} {
		inBubble(t, store.Options{MaxMemory: txMemoryLimit}, func(t *testing.T, s *store.Store) {
			outside := t.Context()
			old := fillUp(t, s, "old")
			full := s.Stats().Memory
			require.Equal(t, result, s.Update(outside, func(ctx context.Context, tx *store.Tx) error {
				require.ErrorIs(t, setKB(ctx, tx, "mine"), store.ErrNoMemory)
				require.ErrorIs(t, errorOf(setForMinute.Run(ctx, tx, []string{"mine"})), store.ErrNoMemory)

				must(tx.Delete(ctx, old...))
				require.ErrorIs(t, setKB(outside, s, "other"), store.ErrNoMemory)
				require.NoError(t, setKB(ctx, tx, "mine"))
				require.NoError(t, errorOf(setForMinute.Run(ctx, tx, []string{"mine"})))
				require.Equal(t, full, s.Stats().Memory)
				return result
			}))
			require.Equal(t, result == nil, setKB(outside, s, "other") == nil)
		})
	}
}

func TestUpdateCannotOutgrowMemoryLimit(t *testing.T) {
	for _, policy := range []store.Policy{store.NoEviction, store.AllKeysLRU} {
		inBubble(t, store.Options{MaxMemory: txMemoryLimit, Eviction: policy}, func(t *testing.T, s *store.Store) {
			err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				for _, key := range numbered("k", 1000) {
					if err := setKB(ctx, tx, key); err != nil {
						require.InEpsilon(t, txMemoryLimit, s.Stats().Memory, 0.08)
						return err
					}
				}
				return nil
			})
			require.ErrorIs(t, err, store.ErrNoMemory)
			require.Zero(t, s.Stats().Memory)
		})
	}
}

// TestScriptInUpdateKeepsRedisRule checks that a script that has written can finish beyond the limit.
func TestScriptInUpdateKeepsRedisRule(t *testing.T) {
	fill := script.New[int64](`for i = 1, 400 do redis.call('set', i, string.rep('v', 1000)) end return 0`)
	inBubble(t, store.Options{MaxMemory: txMemoryLimit}, func(t *testing.T, s *store.Store) {
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			return errorOf(fill.Run(ctx, tx, nil))
		}))
		require.Greater(t, s.Stats().Memory, int64(txMemoryLimit*3/2))
	})
}

// TestWritersWaitForReservedMemory has a transaction that holds all evictable keys, far above the limit.
func TestWritersWaitForReservedMemory(t *testing.T) {
	holders := map[string]func(s *store.Store, keys []string) error{
		"view": func(s *store.Store, keys []string) error { return viewFor(s, time.Minute, keys...) },
		"deletion": func(s *store.Store, keys []string) error {
			return s.Update(context.Background(), func(ctx context.Context, tx *store.Tx) error {
				defer time.Sleep(time.Minute)
				return errorOf(tx.Delete(ctx, keys...))
			})
		},
	}
	writers := map[string]func(ctx context.Context, s *store.Store) error{
		"command": func(ctx context.Context, s *store.Store) error { return setKB(ctx, s, "new") },
		"update": func(ctx context.Context, s *store.Store) error {
			return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error { return setKB(ctx, tx, "new") }, "new")
		},
	}
	for holder, hold := range holders {
		for writer, write := range writers {
			t.Run(holder+"/"+writer, func(t *testing.T) {
				inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
					ctx := t.Context()
					keys := fillUp(t, s, "old")
					begin(func() error { return hold(s, keys) })
					s.SetMaxMemory(txMemoryLimit/2, store.AllKeysLRU)

					short, cancel := context.WithTimeout(ctx, time.Second)
					defer cancel()
					require.ErrorIs(t, write(short, s), context.DeadlineExceeded)
					require.Zero(t, duration(t, func() error {
						require.Zero(t, must(s.Exists(ctx, "new")))
						return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error { return errorOf(tx.Delete(ctx, "new")) })
					}))
					require.Equal(t, time.Minute-time.Second, duration(t, func() error { return write(ctx, s) }))
				})
			})
		}
	}
}

func TestWriterThatWaitsForMemoryIsWokenByAnyChange(t *testing.T) {
	for name, free := range map[string]func(ctx context.Context, s *store.Store) error{
		"deletion": func(ctx context.Context, s *store.Store) error { return errorOf(s.Delete(ctx, "protected")) },
		"higher limit": func(_ context.Context, s *store.Store) error {
			s.SetMaxMemory(10*txMemoryLimit, store.AllKeysLRU)
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, store.Options{NoEvict: []string{"protected"}}, func(t *testing.T, s *store.Store) {
				put(t, s, "held")
				require.NoError(t, types.NewString[[]byte](s, "protected").Set(t.Context(), make([]byte, 2*txMemoryLimit)))
				begin(func() error { return viewFor(s, time.Hour, "held") })
				s.SetMaxMemory(txMemoryLimit, store.AllKeysLRU)
				begin(func() error {
					time.Sleep(time.Second)
					return free(t.Context(), s)
				})
				require.Equal(t, time.Second, duration(t, func() error { return setKB(t.Context(), s, "new") }))
			})
		})
	}
}

// TestUpdatesDoNotDeadlockOnMemory has an Update that waits for the memory of another one, which then waits in turn.
func TestUpdatesDoNotDeadlockOnMemory(t *testing.T) {
	for name, wait := range map[string]store.TxFunc{
		"for memory": func(ctx context.Context, tx *store.Tx) error { return setKB(ctx, tx, "old0") },
		"for a key":  func(ctx context.Context, tx *store.Tx) error { return errorOf(tx.Delete(ctx, "small")) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				keys := fillUp(t, s, "old")
				results := make(chan error, 2)
				begin(func() error {
					results <- s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
						time.Sleep(time.Second)
						return wait(ctx, tx)
					}, keys...)
					return nil
				})
				s.SetMaxMemory(txMemoryLimit/2, store.AllKeysLRU)
				results <- s.Update(ctx, func(ctx context.Context, tx *store.Tx) error { return setKB(ctx, tx, "small") })

				synctest.Wait()
				require.Len(t, results, 2)
				first := <-results
				second := <-results
				require.ErrorIs(t, errors.Join(first, second), store.ErrNoMemory)
				require.True(t, first == nil || second == nil, "expected only one Update to fail")
			})
		})
	}
}
