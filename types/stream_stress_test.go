package types_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/types"
)

// tally records which consumers received each message.
type tally struct {
	mu    sync.Mutex
	given [][]string // consumers, by message
	done  int        // acknowledged
}

func (y *tally) note(v int, consumer string) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.given[v] = append(y.given[v], consumer)
}

func (y *tally) finish(all func()) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.done++; y.done == len(y.given) {
		all()
	}
}

// TestGroupLosesNothing distributes 20,000 messages to ten consumers, some of which repeatedly quit without
// acknowledging. Every message must be acknowledged exactly once, and abandoned messages must be redelivered.
func TestGroupLosesNothing(t *testing.T) {
	const n = 20_000
	x := types.NewStream[int](newStore(t), "x")
	g := x.Group("g").Retry(20*time.Millisecond, 0)
	_, err := g.Create(t.Context(), types.EntryID{})
	require.NoError(t, err)
	y, left := &tally{given: make([][]string, n)}, make([]int, 10)
	ctx, all := context.WithTimeout(t.Context(), testenv.HangTimeout)
	defer all()
	var consumers sync.WaitGroup
	for i := range left {
		r := testenv.Rand(t, i)
		consumers.Go(func() {
			for life := 0; ctx.Err() == nil; life++ { // each restart uses a new name
				name := fmt.Sprintf("%d-%d", i, life)
				for m, err := range g.Messages(ctx, name) {
					if err != nil {
						if !errors.Is(err, context.Canceled) {
							t.Error(err)
						}
						break
					}
					y.note(m.V, name)
					if i < 4 && r.IntN(500) == 0 {
						left[i]++
						break
					}
					if ok, err := m.Ack(context.Background()); ok {
						y.finish(all)
					} else if err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
	for v := range n {
		_, err := x.Add(t.Context(), v)
		require.NoError(t, err)
	}
	consumers.Wait()
	require.Equal(t, n, y.done, "every message must be acknowledged exactly once")
	again, lost := 0, 0
	for _, names := range y.given {
		again += len(names) - 1
	}
	for _, l := range left {
		lost += l
	}
	require.Positive(t, lost)
	require.GreaterOrEqual(t, again, lost)
	t.Logf("%d messages were left, %d given again", lost, again)
}

// TestGroupDeliversOnceWithoutRetry checks that each message is delivered exactly once and that abandoned messages
// stay pending.
func TestGroupDeliversOnceWithoutRetry(t *testing.T) {
	const n, every = 20_000, 500
	x, g := groupOf(t, newStore(t), 0)
	y := &tally{given: make([][]string, n)}
	ctx, all := context.WithTimeout(t.Context(), testenv.HangTimeout)
	defer all()
	live := func(name string) {
		for m, err := range g.Messages(ctx, name) {
			if err != nil {
				return
			}
			y.note(m.V, name)
			y.finish(all)
			if m.V%every == 0 {
				return
			}
			_, _ = m.Ack(t.Context())
		}
	}
	var consumers sync.WaitGroup
	for i := range 10 {
		consumers.Go(func() {
			for life := 0; ctx.Err() == nil; life++ {
				live(fmt.Sprint(i, "-", life))
			}
		})
	}
	for v := range n {
		_, err := x.Add(t.Context(), v)
		require.NoError(t, err)
	}
	consumers.Wait()
	for v, names := range y.given {
		require.Len(t, names, 1, v)
	}
	left, err := g.Pending(t.Context(), types.EntryID{}, types.EntryID{Ms: 1 << 63}, 0)
	require.NoError(t, err)
	require.Len(t, left, n/every)
}
