package types_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// The tests that apply to every kind of store are in storetest.CheckUpdates.

func assign(s string) func(*string) error {
	return func(v *string) error {
		*v = s
		return nil
	}
}

// appendAfter returns a function for Update that takes the time d, and makes the value one byte longer.
func appendAfter(d time.Duration) func(*string) error {
	return func(v *string) error {
		time.Sleep(d)
		*v += "x"
		return nil
	}
}

func TestSlowUpdateIsNotStarved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, ctx := types.NewString[string](newStore(t), "k"), t.Context()
		require.NoError(t, h.Set(ctx, ""))
		var stop atomic.Bool
		var rivals sync.WaitGroup
		for range 15 {
			rivals.Go(func() {
				for !stop.Load() {
					assert.NoError(t, h.Update(ctx, appendAfter(10*time.Millisecond)))
				}
			})
		}
		start := time.Now()
		err := h.Update(ctx, appendAfter(200*time.Millisecond))
		elapsed := time.Since(start)
		stop.Store(true)
		rivals.Wait()
		require.NoError(t, err)
		require.Less(t, elapsed, time.Second)
	})
}

// TestUpdateDuringTurn makes the second run of a function, which has a turn, use the same key.
func TestUpdateDuringTurn(t *testing.T) {
	for name, test := range map[string]func(*testing.T, types.String[string]){
		"a nested call gets a turn": func(t *testing.T, h types.String[string]) {
			start := time.Now()
			require.NoError(t, h.Update(t.Context(), assign("nested")))
			require.Equal(t, time.Second, time.Since(start))
		},
		"a waiting call honors its context": func(t *testing.T, h types.String[string]) {
			start := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			require.ErrorIs(t, h.Update(ctx, assign("nested")), context.DeadlineExceeded)
			require.Equal(t, time.Millisecond, time.Since(start))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, ctx := types.NewString[string](newStore(t), "k"), t.Context()
				require.NoError(t, h.Set(ctx, ""))
				require.PanicsWithValue(t, "second run", func() {
					_ = h.Update(ctx, func(v *string) error {
						if *v == "" {
							return h.Set(ctx, "conflict")
						}
						test(t, h)
						panic("second run")
					})
				})
				start := time.Now()
				require.NoError(t, h.Update(ctx, assign("last")))
				require.Zero(t, time.Since(start), "a panic must end the turn")
			})
		})
	}
}

func TestUpdateGivesUpAfterEndlessConflicts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, ctx := types.NewString[string](newStore(t), "k"), t.Context()
		require.NoError(t, h.Set(ctx, ""))
		err := h.Update(ctx, func(v *string) error { return h.Set(ctx, *v+"x") })
		require.ErrorIs(t, err, store.ErrChanged)
	})
}

func TestUpdateOfBytesInPlace(t *testing.T) {
	h, ctx := types.NewString[[]byte](newStore(t), "k"), t.Context()
	require.NoError(t, h.Set(ctx, []byte{1}))
	runs := 0
	require.NoError(t, h.Update(ctx, func(v *[]byte) error {
		runs++
		require.Equal(t, 1, runs)
		(*v)[0]++
		return nil
	}))
	require.Equal(t, []byte{2}, must(h.Get(ctx)))
}

// TestUpdateDoesNotMixUpEqualElements changes a slice whose elements differ only in a field that the type lacks.
func TestUpdateDoesNotMixUpEqualElements(t *testing.T) {
	type line struct{ Count int }
	type newLine struct {
		Count int
		Size  string
	}
	s, ctx := newStore(t), t.Context()
	for _, c := range []struct {
		stored, want []newLine
		change       func(lines []line) []line
	}{
		{[]newLine{{1, "S"}, {2, "XL"}}, []newLine{{2, ""}, {2, "XL"}}, func([]line) []line { return []line{{2}, {2}} }},
		{[]newLine{{1, "S"}, {1, "XL"}}, []newLine{{1, ""}}, func(lines []line) []line { return lines[1:] }},
		{[]newLine{{1, "S"}, {1, "S"}}, []newLine{{1, "S"}}, func(lines []line) []line { return lines[1:] }},
		{[]newLine{{1, "S"}, {1, "XL"}}, []newLine{{3, ""}, {1, "S"}, {1, "XL"}}, func(lines []line) []line { return append([]line{{3}}, lines...) }},
	} {
		require.NoError(t, putValue(t, s, nil, "cart", c.stored))
		require.NoError(t, types.NewString[[]line](s, "cart").Update(ctx, func(lines *[]line) error {
			*lines = c.change(*lines)
			return nil
		}))
		got, _, err := getValue[[]newLine](t, s, nil, "cart")
		require.NoError(t, err)
		require.Equal(t, c.want, got)
	}
}
