package store_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// viewFor reads keys in a View that lasts for d.
func viewFor(s *store.Store, d time.Duration, keys ...string) error {
	return s.View(context.Background(), func(ctx context.Context, tx *store.Tx) error {
		defer time.Sleep(d)
		return errorOf(tx.Exists(ctx, keys...))
	}, keys...)
}

func numbered(prefix string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprint(prefix, i))
	}
	return keys
}

var incrKey = script.New[int64](`return redis.call('incr', KEYS[1])`)

var countKey = script.New[int64]("#!lua flags=no-writes\nreturn redis.call('exists', KEYS[1])")

// TestWhichCallsWait checks the tables in README.md and LIMITS.md. The slow transactions use the key "held".
func TestWhichCallsWait(t *testing.T) {
	type call func(ctx context.Context, s *store.Store, key string) error
	const never, forUpdate, always = 0, 1, 2
	for _, c := range []struct {
		name        string
		same, other int // with the key "held", and with another key
		call        call
	}{
		{"read", forUpdate, never, func(ctx context.Context, s *store.Store, key string) error {
			return cmp.Or(errorOf(s.Exists(ctx, key)), errorOf(types.GetMany[string](ctx, s, key, "x")))
		}},
		{"view", forUpdate, never, func(_ context.Context, s *store.Store, key string) error { return viewFor(s, 0, key) }},
		{"watch", forUpdate, never, func(ctx context.Context, s *store.Store, key string) error { return errorOf(s.Watch(ctx, key)) }},
		{"write", always, never, func(ctx context.Context, s *store.Store, key string) error {
			return types.NewCounter(s, key).Set(ctx, 1)
		}},
		{"write in another database", always, never, func(ctx context.Context, s *store.Store, key string) error {
			return types.SetMany(ctx, s.Select(1), types.Pair[string, int]{Key: key}, types.Pair[string, int]{Key: "x"})
		}},
		{"update", always, never, func(_ context.Context, s *store.Store, key string) error { return incrFor(s, 0, key) }},
		{"update without a list", always, never, func(ctx context.Context, s *store.Store, key string) error {
			return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error { return errorOf(tx.Exists(ctx, key)) })
		}},
		{"script", always, never, func(ctx context.Context, s *store.Store, key string) error {
			return errorOf(incrKey.Run(ctx, s, []string{key}))
		}},
		{"read-only script", forUpdate, never, func(ctx context.Context, s *store.Store, key string) error {
			return errorOf(countKey.Run(ctx, s, []string{key}))
		}},
		{"len", never, never, func(ctx context.Context, s *store.Store, _ string) error { s.Stats(); return errorOf(s.Len(ctx)) }},
		{"keys", forUpdate, forUpdate, func(ctx context.Context, s *store.Store, _ string) error { return errorOf(s.Keys(ctx, "*")) }},
		{"scan", never, never, func(ctx context.Context, s *store.Store, _ string) error { return errorOf(scanAll(ctx, s)) }},
		{"events", forUpdate, forUpdate, func(ctx context.Context, s *store.Store, _ string) error { return errorOf(s.Events(ctx, "*")) }},
		{"digest", forUpdate, forUpdate, func(ctx context.Context, s *store.Store, _ string) error { return errorOf(s.Digest(ctx)) }},
		{"publish", never, never, func(ctx context.Context, s *store.Store, key string) error {
			return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
				return errorOf(types.NewTopic[string](tx, key).Publish(ctx, "1"))
			})
		}},
		{"flush", always, always, func(ctx context.Context, s *store.Store, _ string) error { return s.Flush(ctx) }},
		{"backup", forUpdate, forUpdate, func(ctx context.Context, s *store.Store, _ string) error { return errorOf(s.Backup(ctx, io.Discard)) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
				for key, waits := range map[string]int{"held": c.same, "other": c.other} {
					for i, hold := range []func(*store.Store, time.Duration, ...string) error{incrFor, viewFor} {
						require.NoError(t, types.NewCounter(s, "held").Set(t.Context(), 1))
						begin(func() error { return hold(s, slowTx, "held") })
						took := duration(t, func() error { return c.call(t.Context(), s, key) })
						require.Equal(t, waits > i, took > 0, "key %s, transaction %d", key, i)
						time.Sleep(slowTx)
						synctest.Wait()
					}
				}
			})
		})
	}
}

func scanAll(ctx context.Context, db interface {
	Scan(context.Context, store.ScanOptions) iter.Seq2[string, error]
}) (keys []string, err error) {
	for key, err := range db.Scan(ctx, store.ScanOptions{}) {
		if keys = append(keys, key); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

func TestScanShowsOnlyCommittedKeys(t *testing.T) {
	for name, change := range map[string]store.TxFunc{
		"rename": func(ctx context.Context, tx *store.Tx) error { return tx.Rename(ctx, "a", "b") },
		"expire": func(ctx context.Context, tx *store.Tx) error { return errorOf(tx.Expire(ctx, "a", time.Millisecond)) },
	} {
		inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
			require.NoError(t, types.NewCounter(s, "a").SetFor(t.Context(), 1, time.Hour))
			begin(func() error {
				return s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
					defer time.Sleep(slowTx)
					return cmp.Or(change(ctx, tx), errNo)
				})
			})
			time.Sleep(slowTx / 2)
			require.Equal(t, []string{"a"}, must(scanAll(t.Context(), s)), name)
		})
	}
}

// TestWholeStoreCallsAmongSlowUpdates checks that these calls finish, and that meanwhile they delay neither commands
// nor short scripts nor large reads.
func TestWholeStoreCallsAmongSlowUpdates(t *testing.T) {
	for name, call := range map[string]func(ctx context.Context, s *store.Store) error{
		"events": func(ctx context.Context, s *store.Store) error { return errorOf(s.Events(ctx, "none")) },
		"backup": func(ctx context.Context, s *store.Store) error { return errorOf(s.Backup(ctx, io.Discard)) },
		"scan in a view": func(ctx context.Context, s *store.Store) error {
			return s.View(ctx, func(ctx context.Context, tx *store.Tx) error { return errorOf(scanAll(ctx, tx)) })
		},
	} {
		inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
			ctx, large := t.Context(), types.NewList[int](s, "large")
			must(large.PushBack(ctx, make([]int, largeLen)...))
			for _, key := range numbered("k", 50) {
				repeat(func() error { return incrFor(s, slowTx, key) })
				time.Sleep(slowTx / 50)
			}
			done := make(chan error, 1)
			begin(func() error { done <- call(ctx, s); return nil })
			for _, key := range numbered("other", 60) {
				time.Sleep(slowTx / 10)
				require.Zero(t, duration(t, func() error {
					return cmp.Or(errorOf(incrKey.Run(ctx, s, []string{key})), errorOf(large.Range(ctx, 0, -1)))
				}), name)
			}
			require.Len(t, done, 1, name)
			require.NoError(t, <-done)
		})
	}
}

func TestViewsOverlapWithoutStarvingWriter(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		begin(func() error { return incrFor(s, slowTx, "a") })
		require.Equal(t, 2*slowTx, duration(t, func() error {
			var wg sync.WaitGroup
			for range 8 {
				wg.Go(func() { _ = viewFor(s, slowTx, "a") })
			}
			wg.Wait()
			return nil
		}))
		for range 5 {
			repeat(func() error { return viewFor(s, slowTx, "a") })
			time.Sleep(slowTx / 5)
		}
		require.LessOrEqual(t, duration(t, func() error { return types.NewCounter(s, "a").Set(t.Context(), 0) }), slowTx)
	})
}

func TestUpdatesWithoutListedKeysOverlap(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		incr := func(key string) error {
			return s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				defer time.Sleep(slowTx)
				return errorOf(types.NewCounter(tx, key).Incr(ctx))
			})
		}
		begin(func() error { return incr("a") })
		require.Equal(t, slowTx, duration(t, func() error { return incr("b") }))
	})
}

// TestWaitingBackupDelaysNoOtherKey also has a second slow transaction, which ends first.
func TestWaitingBackupDelaysNoOtherKey(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		begin(func() error { return incrFor(s, time.Second, "a") })
		begin(func() error { return incrFor(s, time.Hour, "b") })
		begin(func() error { return errorOf(s.Backup(t.Context(), io.Discard)) })
		time.Sleep(2 * time.Second)
		for _, key := range append(numbered("k", 200), "a") {
			require.Zero(t, duration(t, func() error { return incrFor(s, 0, key) }))
		}
	})
}

func TestCallInTransactionWaitsUntilItsOwnContextEnds(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		begin(func() error { return incrFor(s, time.Hour, "a") })
		require.Equal(t, slowTx, duration(t, func() error {
			return s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				short, cancel := context.WithTimeout(ctx, slowTx)
				defer cancel()
				require.ErrorIs(t, errorOf(tx.Exists(short, "a")), context.DeadlineExceeded)
				return errorOf(types.NewCounter(tx, "b").Incr(ctx))
			})
		}))
		require.EqualValues(t, 1, must(s.Exists(t.Context(), "b")))
	})
}

func TestOnlyUnreservedKeysExpire(t *testing.T) {
	for _, hold := range []func(*store.Store, time.Duration, ...string) error{incrFor, viewFor} {
		inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
			keys := numbered("k", 200)
			for i, key := range keys {
				require.NoError(t, types.NewCounter(s, key).SetFor(t.Context(), 0, time.Second+time.Duration(i)*time.Millisecond))
			}
			begin(func() error { return hold(s, time.Minute, keys[:50]...) })
			time.Sleep(time.Minute / 2)
			require.EqualValues(t, 50, must(s.Len(t.Context())))
			time.Sleep(time.Minute)
			require.Zero(t, must(s.Len(t.Context())))
		})
	}
}

func TestKeyDoesNotExpireDuringView(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		outside, a := t.Context(), types.NewCounter(s, "a")
		require.NoError(t, a.SetFor(outside, 1, time.Second))
		require.NoError(t, s.View(outside, func(ctx context.Context, tx *store.Tx) error {
			require.True(t, must(a.In(tx).Exists(ctx)))
			time.Sleep(time.Minute)
			require.False(t, must(a.Exists(outside)))
			_, found, err := s.RandomKey(outside)
			require.False(t, found)
			require.True(t, must(a.In(tx).Exists(ctx)))
			return cmp.Or(err, viewFor(s, 0, "a"))
		}))
	})
}

// TestEvictionSkipsReservedKeys reserves the oldest keys of a full cache, which is large enough for batches or not.
func TestEvictionSkipsReservedKeys(t *testing.T) {
	testenv.Sequential(t)
	for _, n := range []int{500, 12000} {
		inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
			old := numbered("old", n)
			put(t, s, old...)
			limit := s.Stats().Memory
			s.SetMaxMemory(limit+limit/100, store.AllKeysLRU)
			require.NoError(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				time.Sleep(time.Minute)
				require.Zero(t, duration(t, func() error { put(t, s, numbered("new", 2*n)...); return nil }))
				require.Less(t, s.Stats().Memory, limit+limit/20)
				require.EqualValues(t, n/2, must(tx.Exists(ctx, old[:n/2]...)))
				return nil
			}, old[:n/2]...))
		})
	}
}

func TestPublishDoesNotRerunUpdate(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		var runs [2]int
		for i, key := range []string{"a", "b"} {
			begin(func() error {
				return s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
					runs[i]++
					defer time.Sleep(slowTx)
					return errorOf(types.NewTopic[string](tx, "orders").Publish(ctx, key))
				}, key)
			})
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		require.Equal(t, [2]int{1, 1}, runs)
	})
}

// TestReceiversThatStartDuringUpdate starts a listener and a follower while a transaction runs that has no key yet.
func TestReceiversThatStartDuringUpdate(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		follower := store.New(store.Options{Follower: true})
		defer func() { _ = follower.Close() }()
		begin(func() error {
			return s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				must(script.New[int64](`return 1`).Run(ctx, tx, nil))
				time.Sleep(slowTx)
				return types.NewCounter(tx, "a").Set(ctx, 1)
			})
		})
		events := must(s.Events(t.Context(), "*"))
		defer events.Close()
		begin(func() error { return s.Replicate(t.Context(), follower.Follower(), replicate.Options{}) })
		require.Equal(t, 1, s.ReplicationStatus().Followers)

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		event, err := events.Next(ctx)
		require.NoError(t, err)
		require.Equal(t, "a", event.Key)
		time.Sleep(time.Second)
		require.Equal(t, digest(t, s), digest(t, follower))
	})
}

// TestRollbackAfterOtherKeysChange grows, shrinks and compacts the tables that hold uncommitted changes, while a
// snapshot is open.
func TestRollbackAfterOtherKeysChange(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		outside, keys, others := t.Context(), numbered("k", 90), numbered("other", 5000)
		put(t, s, keys[:60]...)
		want := digest(t, s)
		r, w := io.Pipe()
		begin(func() error { return w.CloseWithError(errorOf(s.Backup(outside, w))) })
		require.ErrorIs(t, s.Update(outside, func(ctx context.Context, tx *store.Tx) error {
			must(tx.Delete(ctx, keys[:30]...))
			for _, key := range keys[30:] {
				require.NoError(t, types.NewString[string](tx, key).SetFor(ctx, strings.Repeat(key, 9), time.Hour))
			}
			put(t, s, others...)
			must(s.Delete(outside, others...))
			return errNo
		}), errNo)
		restored := store.New(store.Options{})
		defer func() { _ = restored.Close() }()
		require.NoError(t, restored.Restore(outside, r))
		require.Equal(t, want, digest(t, restored))
		require.Equal(t, want, digest(t, s))
	})
}

// TestSlowScriptDelaysOnlyItsKeys runs a script until another goroutine has used the rest of its stripe.
func TestSlowScriptDelaysOnlyItsKeys(t *testing.T) {
	s := store.New(withStripes(store.Options{}, 1))
	defer func() { _ = s.Close() }()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error)
	go func() {
		ended <- errorOf(script.New[int64](`while true do redis.call('set', 'a', 1) end`).Run(ctx, s, nil))
	}()
	require.Eventually(t, func() bool {
		short, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
		defer cancel()
		return errorOf(s.Exists(short, "a")) != nil
	}, testenv.HangTimeout, time.Millisecond)
	put(t, s, "b")
	require.NoError(t, incrFor(s, 0, "c"))
	cancel()
	require.ErrorIs(t, <-ended, context.Canceled)
	require.ElementsMatch(t, []string{"b", "c"}, must(s.Keys(t.Context(), "*")))
}
