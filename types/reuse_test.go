package types_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestSetOfStructDoesNotAllocate(t *testing.T) {
	ctx, s := t.Context(), store.New(store.Options{})
	defer func() { require.NoError(t, s.Close()) }()
	h, v := types.NewString[order](s, "k"), order{Name: "Ada", Lines: []orderLine{{Article: "tea"}}}
	requireMaxAllocs(t, 0, func() { _ = h.SetFor(ctx, v, time.Hour) })
}

func TestEmptiedListIsReusedWithoutItsState(t *testing.T) {
	// The fast path declines in a stripe without keys. With many keys, the list could be the first to overflow a segment
	// of the hash table, and each push would then allocate a new view for lock-free reads.
	var o store.Options
	bridge.OptionsOf(&o).Stripes = 1
	ctx, s := t.Context(), store.New(o)
	defer func() { require.NoError(t, s.Close()) }()
	require.NoError(t, types.NewString[int](s, "other").Set(ctx, 1))
	memory, l := s.Stats().Memory, types.NewList[int](s, "queue")
	push := func(l types.List[int]) {
		n, err := l.PushBack(ctx, 1)
		require.NoError(t, err)
		require.EqualValues(t, 1, n)
	}
	pop := func(l types.List[int]) {
		_, ok, err := l.PopFront(ctx)
		require.NoError(t, err)
		require.True(t, ok)
		require.Equal(t, memory, s.Stats().Memory)
	}
	push(l)
	_, err := l.Expire(ctx, time.Hour)
	require.NoError(t, err)
	pop(l)
	push(l)
	removed, err := l.Persist(ctx)
	require.NoError(t, err)
	require.False(t, removed, "the new list must not inherit the TTL")
	pop(l)

	for i := range 2000 {
		other := types.NewList[int](s, "queue"+strconv.Itoa(i))
		push(other)
		pop(other)
	}
	requireMaxAllocs(t, 1, func() {
		_, _ = l.PushBack(ctx, 1)
		_, _, _ = l.PopFront(ctx)
	})
	_, err = types.NewSet[int](s, "queue").Add(ctx, 1)
	require.NoError(t, err)
}
