package types_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/types"
)

// span exceeds the number of values per producer. Producer p pushes p*span, p*span+1 and so on.
const span = 1 << 20

// A consumerPool is a set of consumers whose blocking pops have short timeouts and are canceled at random.
type consumerPool struct {
	t       *testing.T
	taken   chan int
	cancels []atomic.Value // context.CancelFunc of each consumer's current wait
	ended   atomic.Int64   // waits ended by their ctx
	saved   atomic.Int64   // waits that got an element although ctx was done
}

// consume calls wait until stop is done, and checks that each producer's values arrive in order.
func (c *consumerPool) consume(stop context.Context, i int, wait func(context.Context) ([]int, error)) {
	r := testenv.Rand(c.t, i)
	last := map[int]int{}
	for stop.Err() == nil {
		ctx, cancel := context.WithTimeout(stop, time.Duration(r.IntN(2000))*time.Microsecond)
		c.cancels[i].Store(cancel)
		vs, err := wait(ctx)
		switch {
		case err != nil && ctx.Err() == nil:
			c.t.Errorf("consumer %d: %v", i, err)
		case err != nil:
			c.ended.Add(1)
		case ctx.Err() != nil:
			c.saved.Add(1)
		}
		cancel()
		for _, v := range vs {
			if before, ok := last[v/span]; ok && v < before {
				c.t.Errorf("consumer %d received %d after %d, out of order", i, v, before)
			}
			last[v/span] = v
			c.taken <- v
		}
	}
}

// cancelRandom cancels the wait of a random consumer.
func (c *consumerPool) cancelRandom(r *rand.Rand) {
	if cancel, ok := c.cancels[r.IntN(len(c.cancels))].Load().(context.CancelFunc); ok {
		cancel()
	}
}

// produce pushes n numbers, one for each token.
func (c *consumerPool) produce(l types.List[int], p, n int, tokens chan struct{}) {
	r := testenv.Rand(c.t, len(c.cancels)+p)
	for i := range n {
		<-tokens
		if _, err := l.PushBack(context.Background(), p*span+i); err != nil {
			c.t.Error(err)
		}
		c.cancelRandom(r)
	}
}

// TestListWaitsLoseNothing checks that every element is popped exactly once and in order, with concurrent blocking
// pops and moves, timeouts of up to 2 ms, and cancellations that race with pushes.
func TestListWaitsLoseNothing(t *testing.T) {
	const producers = 3
	each := testenv.Short(20_000, 4500) / producers
	s := newStore(t)
	var lists [producers]types.List[int]
	for i, name := range []string{"a", "b", "c"} {
		lists[i] = types.NewList[int](s, name)
	}
	moved := types.NewList[int](s, "moved")
	one := func(wait func(context.Context) (int, error)) func(context.Context) ([]int, error) {
		return func(ctx context.Context) ([]int, error) {
			v, err := wait(ctx)
			if err != nil {
				return nil, err
			}
			return []int{v}, nil
		}
	}
	several := func(n int64, lists ...types.List[int]) func(context.Context) ([]int, error) {
		return func(ctx context.Context) ([]int, error) {
			_, vs, err := types.WaitPopFirst(ctx, types.Front, n, lists...)
			return vs, err
		}
	}
	move := func(ctx context.Context) ([]int, error) {
		_, err := lists[0].WaitMove(ctx, moved, types.Front, types.Back)
		return nil, err
	}
	waits := []func(context.Context) ([]int, error){
		move, move, one(moved.WaitPopFront), several(2, moved),
		one(lists[1].WaitPopFront), several(1, lists[1], lists[2]), several(3, lists[2], lists[1], moved),
	}
	c := &consumerPool{t: t, taken: make(chan int, 8*producers), cancels: make([]atomic.Value, len(waits))}
	stop, cancel := context.WithCancel(t.Context())
	var consumers, pushers sync.WaitGroup
	for i, wait := range waits {
		consumers.Go(func() { c.consume(stop, i, wait) })
	}
	tokens := make(chan struct{}, 4)
	for p, l := range lists {
		pushers.Go(func() { c.produce(l, p, each, tokens) })
	}
	for range cap(tokens) {
		tokens <- struct{}{}
	}
	seen := map[int]bool{}
	for len(seen) < producers*each {
		v := within(t, c.taken)
		require.False(t, seen[v], "element %d was delivered twice", v)
		seen[v] = true
		select {
		case tokens <- struct{}{}:
		default: // all producers have finished
		}
	}
	pushers.Wait()
	cancel()
	consumers.Wait()
	require.Empty(t, c.taken)
	for _, l := range append(lists[:], moved) {
		requireElements(t, l)
	}
	require.Positive(t, c.ended.Load())
	t.Logf("%d elements, %d waits ended by their ctx, %d served although it had ended", len(seen), c.ended.Load(), c.saved.Load())
}

// within receives from ch, and fails the test after 20 seconds.
func within[T any](t *testing.T, ch <-chan T) T {
	t.Helper()
	select {
	case v := <-ch:
		return v
	case <-time.After(testenv.HangTimeout):
		require.Fail(t, "timed out waiting for an element")
		panic("unreachable")
	}
}
