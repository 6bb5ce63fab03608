package types_test

import (
	"iter"
	"slices"
	"testing"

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
		if seen++; seen <= 128 {
			require.NoError(t, err)
			require.NoError(t, types.NewString[int](s, "l").Set(ctx, 1))
		} else {
			require.ErrorIs(t, err, store.ErrWrongType)
		}
	}
	require.Equal(t, 129, seen)
}

// TestLoopsDoNotCopyForSmallWrites checks that a loop that ends early stays cheap beside the usual writes of a queue
// and of a leaderboard.
func TestLoopsDoNotCopyForSmallWrites(t *testing.T) {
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
	}), int64(2*n))
}

// A cursor that outlived its loop would copy the collection when that is deleted.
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
		require.Less(t, testenv.Allocated(func() { _, _ = l.Delete(ctx) }), int64(n), name)
	}
}
