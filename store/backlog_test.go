package store_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// The tests in this file check that a backlog of waiters costs nothing but its memory. They count wakeups and
// allocations, which every retry of a waiter causes.

// A backlog makes n callers wait, and returns a step that must cost the same for any n. The test ends the waits by
// closing the store.
type backlog func(t *testing.T, s *store.Store, n int) (step func())

// waitAll starts n calls, and waits until they block.
func waitAll(n int, call func(i int)) {
	for i := range n {
		go call(i)
	}
	synctest.Wait()
}

// incrUnlisted increments keys in an Update that does not list them.
func incrUnlisted(ctx context.Context, s *store.Store, keys ...string) error {
	return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		for _, key := range keys {
			if _, err := types.NewCounter(tx, key).Incr(ctx); err != nil {
				return err
			}
		}
		return nil
	})
}

// exhaustMemory starts an Update that takes all memory for d.
func exhaustMemory(s *store.Store, d time.Duration) {
	s.SetMaxMemory(txMemoryLimit, store.AllKeysLRU)
	begin(func() error {
		return s.Update(context.Background(), func(ctx context.Context, tx *store.Tx) error {
			defer time.Sleep(d)
			return errorOf(types.NewList[string](tx, "large").PushBack(ctx, string(make([]byte, 2*txMemoryLimit))))
		})
	})
}

var backlogs = map[string]backlog{
	"time passes for waiters for a key": func(t *testing.T, s *store.Store, n int) func() {
		begin(func() error { return incrFor(s, time.Hour, "hot") })
		waitAll(n, func(i int) { _ = incrUnlisted(t.Context(), s, fmt.Sprint(i), "hot") })
		return func() { time.Sleep(100 * time.Millisecond) }
	},
	"an Update ends before others": func(_ *testing.T, s *store.Store, n int) func() {
		waitAll(n, func(i int) { _ = incrFor(s, time.Second, fmt.Sprint(i), "hot") })
		return func() { time.Sleep(time.Second) }
	},
	"a View ends beside waiters for memory": func(t *testing.T, s *store.Store, n int) func() {
		exhaustMemory(s, time.Hour)
		waitAll(n, func(i int) { _ = incrUnlisted(t.Context(), s, fmt.Sprint(i)) })
		waitAll(n, func(i int) { _ = setKB(t.Context(), s, fmt.Sprint("k", i)) })
		return func() { require.NoError(t, viewFor(s, 0, "unrelated")) }
	},
	"an entry is added for a group": func(t *testing.T, s *store.Store, n int) func() {
		stream := types.NewStream[int](s, "jobs")
		group := stream.Group("workers")
		must(group.Create(t.Context(), types.EntryID{}))
		waitAll(n, func(i int) {
			for m, err := range group.Messages(t.Context(), fmt.Sprint(i)) {
				if err != nil {
					return
				}
				_, _ = m.Ack(t.Context())
			}
		})
		return func() { must(stream.Add(t.Context(), 1)) }
	},
	"a message is released": func(t *testing.T, s *store.Store, n int) func() {
		stream := types.NewStream[int](s, "jobs")
		group := stream.Group("workers")
		must(group.Create(t.Context(), types.EntryID{}))
		waitAll(n, func(i int) {
			for m, err := range group.Messages(t.Context(), fmt.Sprint(i)) {
				switch {
				case err != nil:
				case m.Tries == 1:
					_, _ = m.Release(t.Context())
				default:
					_, _ = m.Ack(t.Context())
				}
			}
		})
		return func() { must(stream.Add(t.Context(), 1)) }
	},
	"time passes for consumers that retry": func(t *testing.T, s *store.Store, n int) func() {
		group := types.NewStream[int](s, "jobs").Group("workers").Retry(time.Second, 0)
		must(group.Create(t.Context(), types.EntryID{}))
		waitAll(n, func(i int) {
			for _, err := range group.Messages(t.Context(), fmt.Sprint(i)) {
				assert.ErrorIs(t, err, store.ErrClosed)
			}
		})
		return func() { time.Sleep(time.Second) }
	},
	"a followed stream is trimmed": func(t *testing.T, s *store.Store, n int) func() {
		stream := types.NewStream[int](s, "log")
		var last types.EntryID
		for i := range 100 {
			last = must(stream.Add(t.Context(), i))
		}
		waitAll(n, func(int) {
			for _, err := range stream.Follow(t.Context(), last) {
				assert.ErrorIs(t, err, store.ErrClosed)
			}
		})
		return func() { require.EqualValues(t, 1, must(stream.Trim(t.Context(), must(stream.Len(t.Context()))-1))) }
	},
	"a push beside pops that also wait for a reserved key": func(t *testing.T, s *store.Store, n int) func() {
		jobs := types.NewList[int](s, "jobs")
		waitAll(n, func(i int) {
			own := types.NewList[int](s, fmt.Sprint(i))
			_, _, _ = types.WaitPopFirst(t.Context(), types.Front, 1, types.NewList[int](s, "urgent"), own, jobs)
		})
		begin(func() error { return viewFor(s, time.Hour, "urgent") })
		return func() { must(jobs.PushBack(t.Context(), 1)) }
	},
	"a push beside moves to a reserved key": func(t *testing.T, s *store.Store, n int) func() {
		jobs := types.NewList[int](s, "jobs")
		waitAll(n, func(int) { _, _ = jobs.WaitMove(t.Context(), types.NewList[int](s, "taken"), types.Front, types.Back) })
		return func() {
			begin(func() error { return viewFor(s, time.Second, "taken") })
			must(jobs.PushBack(t.Context(), 1))
			time.Sleep(time.Second)
			synctest.Wait()
			require.Zero(t, must(jobs.Len(t.Context())))
		}
	},
}

func TestCostDoesNotGrowWithBacklog(t *testing.T) {
	const steps = 40
	for name, b := range backlogs {
		t.Run(name, func(t *testing.T) {
			measure := func(n int) (wakeups, allocated int64) {
				synctest.Test(t, func(t *testing.T) {
					s := store.New(store.Options{Logger: slog.New(slog.NewTextHandler(t.Output(), nil))})
					defer time.Sleep(24 * time.Hour)
					defer func() { require.NoError(t, s.Close()) }()
					step := b(t, s, n)
					allocated = testenv.Allocated(func() {
						wakeups = testenv.Wakeups(func() {
							for range steps {
								step()
								synctest.Wait()
							}
						})
					})
				})
				return wakeups, allocated
			}

			// The margins are less than one wakeup and a few bytes for each additional waiter and step.
			const few, many = steps + 10, 1000
			fewWakeups, fewBytes := measure(few)
			wakeups, bytes := measure(many)
			require.Less(t, wakeups, 2*fewWakeups+many/2)
			require.Less(t, bytes, 2*fewBytes+4*steps*many)
		})
	}
}

// TestWaitersForMemoryDoNotFail lets Updates wait for one that ends by itself, while unrelated Views wake them. Some
// hold evictable keys, and so could be mistaken for the only holders of memory.
func TestWaitersForMemoryDoNotFail(t *testing.T) {
	inBubble(t, store.Options{Logger: slog.New(slog.DiscardHandler)}, func(t *testing.T, s *store.Store) {
		var wg sync.WaitGroup
		for _, key := range numbered("k", 300) {
			put(t, s, key)
			wg.Go(func() {
				assert.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
					time.Sleep(time.Second)
					return setKB(ctx, tx, key)
				}, key))
			})
		}
		synctest.Wait()
		exhaustMemory(s, 2*time.Second)
		time.Sleep(time.Second)
		for _, key := range numbered("unrelated", 200) {
			require.NoError(t, viewFor(s, 0, key))
		}
		wg.Wait()
	})
}

// TestLargestUpdateResolvesMemoryDeadlock has small Updates that wait for the memory of a large one, which waited first.
func TestLargestUpdateResolvesMemoryDeadlock(t *testing.T) {
	o := store.Options{MaxMemory: txMemoryLimit, Eviction: store.AllKeysLRU}
	inBubble(t, o, func(t *testing.T, s *store.Store) {
		var wg sync.WaitGroup
		for _, key := range numbered("k", 20) {
			put(t, s, key)
			wg.Go(func() {
				assert.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
					time.Sleep(time.Second)
					return setKB(ctx, tx, key)
				}, key))
			})
		}
		synctest.Wait()
		require.ErrorIs(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			for i := 0; ; i++ {
				if err := setKB(ctx, tx, fmt.Sprint("large", i)); err != nil {
					return err
				}
			}
		}), store.ErrNoMemory)
		wg.Wait()
	})
}

// TestBlockedMovesAreServedInOrder alternates between two destinations, one of which is reserved at first.
func TestBlockedMovesAreServedInOrder(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		jobs := types.NewList[int](s, "jobs")
		got := make([]int, 12)
		for i := range got {
			begin(func() (err error) {
				got[i], err = jobs.WaitMove(t.Context(), types.NewList[int](s, fmt.Sprint("taken", i%2)), types.Front, types.Back)
				return err
			})
		}

		begin(func() error { return viewFor(s, time.Second, "taken0") })
		must(jobs.PushBack(t.Context(), 1, 2))
		time.Sleep(time.Second)
		synctest.Wait()
		must(jobs.PushBack(t.Context(), 3, 4, 5, 6, 7))
		synctest.Wait()
		require.Equal(t, []int{3, 1, 4, 2, 5, 6, 7, 0}, got[:8])
	})
}

// TestIdleConsumersClaimAbandonedMessages has consumers that each stay busy with the first message that they claim.
func TestIdleConsumersClaimAbandonedMessages(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		const messages = 10
		stream := types.NewStream[int](s, "jobs")
		group := stream.Group("workers")
		must(group.Create(t.Context(), types.EntryID{}))
		for i := range messages {
			must(stream.Add(t.Context(), i))
		}
		for m, err := range group.Messages(t.Context(), "crashed") {
			require.NoError(t, err)
			if m.V == messages-1 {
				break
			}
		}

		claimed := make(chan int, messages)
		waitAll(2*messages, func(i int) {
			for m, err := range group.Retry(time.Minute, 0).Messages(t.Context(), fmt.Sprint(i)) {
				if err == nil {
					claimed <- m.V
					time.Sleep(time.Hour)
				}
				return
			}
		})
		time.Sleep(time.Minute + time.Second)
		require.Len(t, claimed, messages)
	})
}
