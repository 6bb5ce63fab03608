package engine

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// parkMove parks and returns a waiter that moves an element from src to dst.
func parkMove(e *Engine, src, dst Key) *Waiter {
	w := &Waiter{Keys: []Key{src}, ExtraKeys: []Key{dst}, Kind: List, Try: func(tx *Tx) error {
		popped, err := tx.ListPop(src, false, 1)
		if err != nil || popped == nil {
			return ErrEmpty
		}
		return errOf(tx.ListPush(dst, true, popped...))
	}}
	e.Begin(Plan{Keys: []Key{src, dst}}).Park(w)
	return w
}

// pushOne pushes an element to k in a transaction that starts with the key's stripe, and returns the stripes it
// locked.
func pushOne(t *testing.T, e *Engine, k Key) (held []*stripe) {
	tx := e.BeginKey(k)
	_, err := tx.ListPush(k, true, []byte("v"))
	held = slices.Clone(tx.held)
	tx.Commit()
	if err != nil {
		t.Fatal(err)
	}
	return held
}

func served(w *Waiter) bool {
	select {
	case <-w.Done():
		return true
	default:
		return false
	}
}

// TestWaitQueues parks, cancels and serves waiters in queues of varying length. Each waiter moves an element to a
// list on which another waiter blocks. A writer must lock the stripes of both, and no others.
func TestWaitQueues(t *testing.T) {
	type pair struct{ mover, taker *Waiter }
	r, e, k := rand.New(rand.NewPCG(1, 2)), newEngine(t, Options{}), key("queue")
	var queue []pair
	for i := range 3000 {
		switch n := r.IntN(10); {
		case len(queue) == 0 || n < 3+4*(i/100%2):
			dst := key("dst%d", i)
			queue = append(queue, pair{parkMove(e, k, dst), park(e, dst, key("other%d", i))})
		case n%2 == 0:
			at := r.IntN(len(queue))
			require.True(t, e.Cancel(queue[at].mover) && e.Cancel(queue[at].taker))
			queue = slices.Delete(queue, at, at+1)
		default:
			keys := []Key{k}
			for _, p := range queue {
				keys = append(keys, p.taker.Keys...)
			}
			require.True(t, slices.Equal(e.appendStripes(nil, e.stripesOf(keys)), pushOne(t, e, k)))
			require.True(t, served(queue[0].mover) && served(queue[0].taker))
			queue = queue[1:]
		}
		require.EqualValues(t, 2*len(queue), e.waiting.Load())
	}
}

func TestServingDoesNotCopyTheQueue(t *testing.T) {
	e, k := newEngine(t, Options{}), key("queue")
	for range 5000 {
		park(e, k)
	}
	before := allocated()
	for range 100 {
		pushOne(t, e, k)
	}
	require.Less(t, allocated()-before, uint64(400<<10))
}

// TestManyWatches ends and invalidates watches that share many keys.
func TestManyWatches(t *testing.T) {
	e, watches := newEngine(t, Options{Stripes: 1}), make([]Watch, 30)
	for i := range watches {
		for j := range 80 {
			require.NoError(t, e.Watch(t.Context(), &watches[i], key("k%d", j%40)))
		}
		require.Len(t, watches[i].Keys(), 40)
	}
	for i := 0; i < len(watches); i += 3 {
		e.Unwatch(&watches[i])
	}
	put(t, e, "k7")
	require.Empty(t, e.stripes[0].interest.watches[idOf(key("k7"))], "a write must remove the watches that it invalidated")
	for i := range watches {
		require.Equal(t, i%3 != 0, watches[i].Dirty())
		e.Unwatch(&watches[i])
	}
	require.Nil(t, e.stripes[0].interest)
}
