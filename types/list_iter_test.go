package types_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// upTo returns the integers from 0 to n-1.
func upTo(n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = i
	}
	return list
}

func TestListIterators(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	for _, n := range []int{0, 1, 127, 128, 129, 256, 1000} {
		l, want := newList(t, s, "l", upTo(n)...), upTo(n)
		have, err := collect(l.All(ctx))
		require.NoError(t, err)
		require.Equal(t, want, append([]int{}, have...))
		have, err = collect(l.Backward(ctx))
		require.NoError(t, err)
		slices.Reverse(want)
		require.Equal(t, want, append([]int{}, have...))
		_, err = l.Delete(ctx)
		require.NoError(t, err)
	}
}

// TestListIteratorsWithWritesInTheBody replaces and pushes elements during the loop, and checks that elements
// pushed ahead of the iterator are yielded.
func TestListIteratorsWithWritesInTheBody(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	l, seen := newList(t, s, "l", upTo(300)...), 0
	for v, err := range l.All(ctx) {
		require.NoError(t, err)
		require.NoError(t, l.Set(ctx, int64(seen), -v))
		if seen < 200 {
			_, err = l.PushBack(ctx, 1000+seen)
			require.NoError(t, err)
		}
		seen++
	}
	require.Equal(t, 500, seen)
	v, _, err := l.Index(ctx, 499)
	require.NoError(t, err)
	require.Equal(t, -1199, v)
	seen = 0
	for _, err := range l.Backward(ctx) {
		require.NoError(t, err)
		if seen < 200 {
			_, err = l.PushFront(ctx, seen)
			require.NoError(t, err)
		}
		seen++
	}
	require.Equal(t, 700, seen)
}

func TestListIteratorsEndEarly(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	l := newList(t, s, "l", upTo(300)...)
	for v, err := range l.All(ctx) {
		require.NoError(t, err)
		if v == 5 {
			break
		}
	}
	seen := 0
	for _, err := range l.Backward(ctx) {
		require.NoError(t, err)
		require.NoError(t, types.NewString[int](s, "l").Set(ctx, 1))
		seen++
	}
	require.Equal(t, 300, seen, "the loop must keep reading the list that has been replaced")
	_, err := collect(l.All(ctx))
	require.ErrorIs(t, err, store.ErrWrongType)
}

// TestLoopsDoNotCopyForSmallWrites checks that a loop that ends early stays cheap beside the usual writes of a queue
// and of a leaderboard.
func TestLoopsDoNotCopyForSmallWrites(t *testing.T) {
	testenv.Sequential(t)
	const n = 100_000
	s, ctx := newStore(t), t.Context()
	l := newList(t, s, "l", upTo(n)...)
	z, _ := tied(t, s, n)
	require.Less(t, testenv.Allocated(func() {
		for v, err := range l.All(ctx) {
			require.NoError(t, err)
			_, _ = l.PopFrontN(ctx, 30) // the consumer overtakes the loop
			_, _, _ = l.PopBack(ctx)
			_, _ = l.PushFront(ctx, v)
			_, _ = l.PushBack(ctx, v)
			if v == 10 {
				break
			}
		}
		for m, err := range z.All(ctx) {
			require.NoError(t, err)
			_, _ = z.Incr(ctx, m.Member, 1)
			_, _ = z.Incr(ctx, "m9999", -1)
			if m.Member == "m0010" {
				break
			}
		}
	}), testenv.Race[int64](5*n, 2*n)) // the race detector makes pools drop their buffers
}

// A cursor that outlived its loop would save the elements that are removed.
func TestLoopsEndWithoutATrace(t *testing.T) {
	const n = 100_000
	ctx := t.Context()
	for name, leave := range map[string]func(iter.Seq2[int, error]){
		"panic": func(all iter.Seq2[int, error]) {
			require.Panics(t, func() { all(func(int, error) bool { panic("a bug") }) })
		},
		"Pull": func(all iter.Seq2[int, error]) {
			next, stop := iter.Pull2(all)
			_, _, _ = next()
			stop()
		},
	} {
		l := newList(t, newStore(t), "l", upTo(n)...)
		leave(l.All(ctx))
		pop := func() { _, _, _ = l.PopBack(ctx) }
		require.Zero(t, testing.AllocsPerRun(10, pop), name)
	}
}

// openLoops starts n loops that have each yielded one element. The result finishes them, and returns all their elements.
func openLoops[E any](t *testing.T, n int, all iter.Seq2[E, error]) (finish func() [][]E) {
	var nexts []func() (E, error, bool)
	yielded := make([][]E, n)
	for i := range n {
		next, stop := iter.Pull2(all)
		t.Cleanup(stop)
		first, err, _ := next()
		require.NoError(t, err)
		nexts = append(nexts, next)
		yielded[i] = []E{first}
	}
	return func() [][]E {
		for i, next := range nexts {
			for e, err, ok := next(); ok; e, err, ok = next() {
				if err != nil {
					t.Fatal(err)
				}
				yielded[i] = append(yielded[i], e)
			}
		}
		return yielded
	}
}

// TestLoopsKeepTheValueThatLeavesItsKey checks that the writer copies nothing, and that the loops do not notice it.
func TestLoopsKeepTheValueThatLeavesItsKey(t *testing.T) {
	testenv.Sequential(t)
	const n = 10_000
	ctx := t.Context()
	ignore := func(_ any, err error) error { return err }
	for name, write := range map[string]func(s *store.Store, c *clock, key string) error{
		"delete": func(s *store.Store, _ *clock, key string) error { return ignore(s.Delete(ctx, key)) },
		"flush":  func(s *store.Store, _ *clock, _ string) error { return s.Flush(ctx) },
		"swap":   func(s *store.Store, _ *clock, _ string) error { return s.SwapDB(ctx, 0, 1) },
		"move":   func(s *store.Store, _ *clock, key string) error { return ignore(s.Move(ctx, key, 1)) },
		"rename": func(s *store.Store, _ *clock, key string) error { return s.Rename(ctx, key, "old") },
		"rename over": func(s *store.Store, _ *clock, key string) error {
			return errors.Join(types.NewString[int](s, "new").Set(ctx, 1), s.Rename(ctx, "new", key))
		},
		"expire": func(s *store.Store, c *clock, key string) error {
			defer c.advance(time.Hour)
			return ignore(s.Expire(ctx, key, time.Second))
		},
		"roll back": func(s *store.Store, _ *clock, key string) error {
			err := s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
				return cmp.Or(tx.Rename(ctx, key, "old"), ignore(tx.Delete(ctx, "old")), errNo)
			})
			require.ErrorIs(t, err, errNo)
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClock()
			s := openStore(t, store.Options{Clock: c})
			l := newList(t, s, "l", upTo(n)...)
			finishList := openLoops(t, 3, l.All(ctx))
			require.Less(t, testenv.Allocated(func() { require.NoError(t, write(s, c, "l")) }), int64(3*n))

			// The value may now be at any of these keys, and another one at the others.
			for _, db := range []*store.Store{s, s.Select(1)} {
				for _, key := range []string{"l", "old"} {
					_, _ = types.NewList[int](db, key).PushFront(ctx, -1)
				}
			}
			for _, yielded := range finishList() {
				require.True(t, slices.Equal(upTo(n), yielded))
			}

			require.NoError(t, s.FlushAll(ctx))
			z, members := tied(t, s, n)
			finishSet := openLoops(t, 3, z.All(ctx))
			require.Less(t, testenv.Allocated(func() { require.NoError(t, write(s, c, "z")) }), int64(3*n))
			for _, db := range []*store.Store{s, s.Select(1)} {
				for _, key := range []string{"z", "old"} {
					_, _ = types.NewZSet[string](db, key).Add(ctx, "m5000", -1)
				}
			}
			for _, yielded := range finishSet() {
				require.True(t, slices.Equal(members, yielded))
			}
		})
	}
}

// TestLoopsShareWhatWritersSave empties a list beside loops, which must still yield it, but not from a copy each.
func TestLoopsShareWhatWritersSave(t *testing.T) {
	testenv.Sequential(t)
	const n, size, loops = 2000, 500, 16
	s, ctx := newStore(t), t.Context()
	elements := make([]string, n)
	for i := range elements {
		elements[i] = fmt.Sprintf("%0*d", size, i)
	}
	for name, write := range map[string]func(types.List[string]){
		"set":  func(l types.List[string]) { require.NoError(t, l.Set(ctx, n/2, "")) },
		"trim": func(l types.List[string]) { require.NoError(t, l.Trim(ctx, 0, 0)) },
		"pop": func(l types.List[string]) {
			for range n / 2 {
				_, _, _ = l.PopFront(ctx)
				_, _, _ = l.PopBack(ctx)
			}
		},
	} {
		l := newList(t, s, name, elements...)
		finish := openLoops(t, loops, l.All(ctx))
		require.Less(t, testenv.Allocated(func() { write(l) }), int64(loops*n*size/4), name)
		for _, yielded := range finish() {
			require.True(t, slices.Equal(elements, yielded), name)
		}
	}
}

// TestListLoopsOverManyBlocks edits a list at random, in transactions that may roll back. A loop saves whole blocks, so
// it needs elements that are long enough to have many.
func TestListLoopsOverManyBlocks(t *testing.T) {
	const n, added = 400, "added"
	s, ctx, r := newStore(t), t.Context(), testenv.Rand(t, 0)
	elements := make([]string, n)
	for i := range elements {
		elements[i] = fmt.Sprintf("%0*d", 1+r.IntN(1000), i)
	}
	edit := func(l types.List[string]) {
		switch r.IntN(8) {
		case 0:
			_, _ = l.PopFrontN(ctx, r.Int64N(40))
		case 1:
			_, _ = l.PopBackN(ctx, r.Int64N(40))
		case 2:
			_, _ = l.PushFront(ctx, added)
		case 3:
			_, _ = l.PushBack(ctx, added)
		case 4:
			_ = l.Set(ctx, r.Int64N(n), added)
		case 5:
			_, _, _ = l.InsertAfter(ctx, elements[r.IntN(n)], added)
		case 6:
			_, _ = l.Remove(ctx, 0, added)
		case 7:
			_ = l.Trim(ctx, r.Int64N(20), -1-r.Int64N(20))
		}
	}

	for round := range testenv.Short(200, 40) {
		l := newList(t, s, strconv.Itoa(round), elements...)
		backward := round%2 == 1
		all := l.All(ctx)
		if backward {
			all = l.Backward(ctx)
		}
		var yielded []string
		for v, err := range all {
			if err != nil {
				t.Fatal(err)
			}
			if v != added {
				yielded = append(yielded, v)
			}
			if r.IntN(20) == 0 {
				_ = s.Update(ctx, func(_ context.Context, tx *store.Tx) error {
					edit(l.In(tx))
					edit(l.In(tx))
					return []error{nil, errNo}[r.IntN(2)]
				})
			}
		}
		if backward {
			slices.Reverse(yielded)
		}
		require.True(t, slices.Equal(elements, yielded), "round %d", round)
	}
}

// TestLoopsFollowConcurrentRenames checks that a loop always holds the lock of the key that has its value.
func TestLoopsFollowConcurrentRenames(t *testing.T) {
	const n = 2000
	s, ctx := newStore(t), t.Context()
	for range 20 {
		require.NoError(t, s.Flush(ctx))
		finish := openLoops(t, 2, newList(t, s, "0", upTo(n)...).All(ctx))
		var writer sync.WaitGroup
		writer.Go(func() {
			for i := range 50 {
				next := types.NewList[int](s, strconv.Itoa(i+1))
				_ = s.Rename(ctx, strconv.Itoa(i), next.Key())
				_, _, _ = next.Move(ctx, next, types.Back, types.Front)
			}
		})
		loops := finish()
		writer.Wait()
		for _, yielded := range loops {
			require.True(t, slices.Equal(upTo(n), yielded))
		}
	}
}
