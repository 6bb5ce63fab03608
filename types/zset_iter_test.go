package types_test

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// tied creates a sorted set of n members with two distinct scores, and returns it with its members in order.
func tied(t *testing.T, db store.DB, n int) (types.ZSet[string], []scored) {
	list := make([]scored, n)
	for i := range list {
		list[i] = scored{fmt.Sprintf("m%04d", i), float64(i / (n/2 + 1))}
	}
	return newZSet(t, db, "z", list...), list
}

func TestZSetIterators(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	for _, n := range []int{0, 1, 127, 128, 129, 1000} {
		z, list := tied(t, s, n)
		have, err := collect(z.All(ctx))
		require.NoError(t, err)
		require.True(t, slices.Equal(list, have), "%d", n)
		again, at := z.All(ctx), 0
		for _, err := range again {
			require.NoError(t, err)
			if at++; at == 200 {
				break
			}
		}
		have, err = collect(again)
		require.NoError(t, err)
		require.Len(t, have, n, "ranging over an iterator again must start from the beginning")
		have, err = collect(z.Scan(ctx, ""))
		require.NoError(t, err)
		require.ElementsMatch(t, list, have)
		have, err = collect(z.Scan(ctx, "m000[0-4]"))
		require.NoError(t, err)
		require.Len(t, have, min(n, 5))
		have, err = collect(z.Backward(ctx))
		require.NoError(t, err)
		slices.Reverse(have)
		require.True(t, slices.Equal(list, have), "%d", n)
	}
}

// TestZSetIteratorsWithWrites modifies the set in the loop body. Members whose score is unchanged must be yielded
// exactly once, in order.
func TestZSetIteratorsWithWrites(t *testing.T) {
	testenv.Sequential(t)
	s, ctx := newStore(t), t.Context()
	for _, walk := range []func(types.ZSet[string], context.Context) iter.Seq2[scored, error]{types.ZSet[string].All, types.ZSet[string].Backward} {
		z, list := tied(t, s, 1000)
		var have []scored
		at := 0
		for m, err := range walk(z, ctx) {
			require.NoError(t, err)
			if len(m.Member) > len("m0000") { // a temporary member
				continue
			}
			have = append(have, m)
			at++
			// Add and remove members before, at and after the iterator's position.
			for _, place := range []string{"m0000", m.Member, "m0999"} {
				name := fmt.Sprintf("%s %d", place, at)
				_, err = z.Add(ctx, name, m.Score)
				require.NoError(t, err)
				if at > 2 {
					_, err = z.Remove(ctx, fmt.Sprintf("%s %d", place, at-2))
					require.NoError(t, err)
				}
			}
		}
		if have[0] != list[0] {
			slices.Reverse(have)
		}
		require.True(t, slices.Equal(list, have), "%v", have)
		_, err := z.Delete(ctx)
		require.NoError(t, err)
	}
}

// TestZSetIterationThatRemoves removes each member as it is yielded.
func TestZSetIterationThatRemoves(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	for _, walk := range []func(types.ZSet[string]) iter.Seq2[scored, error]{
		func(z types.ZSet[string]) iter.Seq2[scored, error] { return z.All(ctx) },
		func(z types.ZSet[string]) iter.Seq2[scored, error] { return z.Backward(ctx) },
		func(z types.ZSet[string]) iter.Seq2[scored, error] { return z.Scan(ctx, "") },
	} {
		z, list := tied(t, s, 1000)
		for m, err := range walk(z) {
			require.NoError(t, err)
			n, err := z.Remove(ctx, m.Member)
			require.NoError(t, err)
			require.EqualValues(t, 1, n)
			list = list[1:]
		}
		require.Empty(t, list)
	}
}

// TestZSetIterationEnds checks that a break, cancellation or a decoding error ends the iteration.
func TestZSetIterationEnds(t *testing.T) {
	s := newStore(t)
	z, _ := tied(t, s, 1000)
	for _, walk := range []func(types.ZSet[string], context.Context) iter.Seq2[scored, error]{
		types.ZSet[string].All, types.ZSet[string].Backward,
		func(z types.ZSet[string], ctx context.Context) iter.Seq2[scored, error] { return z.Scan(ctx, "") },
	} {
		iterationEnds(t, 1000, func(ctx context.Context) iter.Seq2[scored, error] { return walk(z, ctx) })
		_, err := collect(walk(types.NewZSetCodec[string](s, "z", reentrantCodec{s, "z", new(int)}), t.Context()))
		require.ErrorIs(t, err, errNo, "the iterator must yield the codec's decoding error")
	}
}

// TestZSetIterationInATransaction removes members while iterating in a transaction, and rolls back.
func TestZSetIterationInATransaction(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	z, list := tied(t, s, 300)
	require.ErrorIs(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		n := 0
		for m, err := range z.In(tx).All(ctx) {
			require.NoError(t, err)
			_, err := z.In(tx).Remove(ctx, m.Member)
			require.NoError(t, err)
			n++
		}
		require.Equal(t, 300, n)
		return errNo
	}), errNo)
	requireScored(t, z, list...)
}

// TestZSetLoopForgetsRemovedMembers checks that members that come and go do not make a waiting loop grow.
func TestZSetLoopForgetsRemovedMembers(t *testing.T) {
	testenv.Sequential(t)
	const visitors, size = 2000, 4 << 10
	s, ctx := newStore(t), t.Context()
	z, members := tied(t, s, 300)
	finish := openLoops(t, 1, z.All(ctx))

	before := liveHeap()
	for i := range visitors {
		member := fmt.Sprintf("%0*d", size, i)
		_, err := z.Add(ctx, member, 9)
		require.NoError(t, err)
		if i%2 == 0 {
			_, err = z.Remove(ctx, member)
		} else {
			_, _, err = z.PopMax(ctx)
		}
		require.NoError(t, err)
	}
	require.Less(t, liveHeap()-before, int64(visitors*size/4))
	require.Equal(t, members, finish()[0])
}

// liveHeap returns the size of the reachable heap.
func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// beginLoop reads the first member of all, and returns a function that ends the loop.
func beginLoop(t *testing.T, all iter.Seq2[scored, error]) (stop func()) {
	next, stop := iter.Pull2(all)
	_, err, _ := next()
	require.NoError(t, err)
	return stop
}

// incrAll adds by to the scores of members.
func incrAll(t *testing.T, z types.ZSet[string], members []scored, by float64) {
	for _, m := range members {
		if _, err := z.Incr(t.Context(), m.Member, by); err != nil {
			t.Fatal(err)
		}
	}
}

func TestZSetWriteCostIsIndependentOfLoops(t *testing.T) {
	testenv.Sequential(t)
	cost := func(loops int, staggered bool) int64 {
		z, members := tied(t, newStore(t), 2000)
		for i := range loops {
			defer beginLoop(t, z.All(t.Context()))()
			if staggered && i < loops-1 {
				incrAll(t, z, members[i:i+10], 1)
			}
		}
		return testenv.Allocated(func() {
			incrAll(t, z, members, 1)
			for i := range 500 {
				_, err := z.Add(t.Context(), fmt.Sprint("new", i), 0)
				require.NoError(t, err)
			}
		})
	}
	limit := cost(1, false) * 3 / 2
	require.Less(t, cost(400, false), limit)
	require.Less(t, cost(400, true), limit)
}

// TestZSetLoopsRetainBoundedMemory rescores the same members again and again beside a stalled loop.
func TestZSetLoopsRetainBoundedMemory(t *testing.T) {
	testenv.Sequential(t)
	const n, rounds, perMember = 500, 100, 1000
	for _, overlapping := range []int{0, 1, 3} { // the number of other loops, of which each round replaces the oldest
		z, members := tied(t, newStore(t), n)
		finish := openLoops(t, 1, z.All(t.Context()))
		before := liveHeap()
		var stops []func()
		for range rounds {
			stops = append(stops, beginLoop(t, z.Backward(t.Context())))
			if len(stops) > overlapping {
				stops[0]()
				stops = stops[1:]
			}
			incrAll(t, z, members, 1)
		}
		require.Less(t, liveHeap()-before, int64(n*perMember), "beside %d other loops", overlapping)
		require.Equal(t, members, finish()[0])
		for _, stop := range stops {
			stop()
		}
	}
}

func TestZSetLoopsFreeSavedScores(t *testing.T) {
	testenv.Sequential(t)
	const n = 10_000
	for _, overlap := range []bool{false, true} {
		z, members := tied(t, newStore(t), n)
		incrAll(t, z, members, 1)
		before := liveHeap()
		stop := beginLoop(t, z.All(t.Context()))
		incrAll(t, z, members, 1)
		saved := liveHeap() - before

		// While a later loop is open, it takes writes to free the scores that only the first one needed.
		stopLater := func() {}
		if overlap {
			stopLater = beginLoop(t, z.All(t.Context()))
		}
		stop()
		for range n {
			incrAll(t, z, members[:1], 1)
		}
		require.Less(t, liveHeap()-before, saved/2)
		stopLater()
		runtime.KeepAlive(members)
	}
}

// TestZSetLoopsAmongEqualVersions gives one member more versions with the same score than a batch can examine.
func TestZSetLoopsAmongEqualVersions(t *testing.T) {
	ctx := t.Context()
	z, members := tied(t, newStore(t), 400)
	var finishes []func() [][]scored
	for range 150 {
		finishes = append(finishes, openLoops(t, 1, z.All(ctx)), openLoops(t, 1, z.Backward(ctx)))
		incrAll(t, z, members[200:201], 1)
		incrAll(t, z, members[200:201], -1)
	}

	// This loop reads the member from the set, and ends that batch among the versions. The write then adds another.
	var yielded []scored
	for m, err := range z.All(ctx) {
		require.NoError(t, err)
		yielded = append(yielded, m)
		if m == members[200] {
			incrAll(t, z, members[200:201], 1)
		}
	}
	require.Equal(t, members, yielded)

	for i, finish := range finishes {
		yielded := finish()[0]
		if i%2 == 1 {
			slices.Reverse(yielded)
		}
		require.True(t, slices.Equal(members, yielded), "loop %d", i)
	}
}

// A modelLoop is an open loop with the results that it may have.
type modelLoop struct {
	next    func() (scored, error, bool)
	stop    func()
	unread  []scored        // the set at the loop's start, in the loop's order
	removed map[string]bool // the members that it may omit
}

// read checks up to n members, and reports whether the loop is still open.
func (l *modelLoop) read(t *testing.T, n int) bool {
	for range n {
		m, err, ok := l.next()
		if err != nil {
			t.Fatal(err)
		}
		for len(l.unread) > 0 && l.unread[0] != m && l.removed[l.unread[0].Member] {
			l.unread = l.unread[1:]
		}
		if !ok {
			require.Empty(t, l.unread)
			return false
		}
		if len(l.unread) == 0 || l.unread[0] != m {
			t.Fatalf("got %v, want %v", m, l.unread[:min(1, len(l.unread))])
		}
		l.unread = l.unread[1:]
	}
	return true
}

// TestZSetLoopsMatchModel runs loops that begin at different moments beside random writes and rollbacks.
func TestZSetLoopsMatchModel(t *testing.T) {
	testenv.Sequential(t)
	const n, steps, maxLoops = 500, 6000, 8
	s, ctx, r := newStore(t), t.Context(), testenv.Rand(t, 0)
	keys := []string{"z", "other"} // the first one has the set
	_, members := tied(t, s, n)
	scores := map[string]float64{}
	for _, m := range members {
		scores[m.Member] = m.Score
	}

	begin := func(db store.DB) *modelLoop {
		l := &modelLoop{removed: map[string]bool{}}
		for member, score := range scores {
			l.unread = append(l.unread, scored{member, score})
		}
		slices.SortFunc(l.unread, func(a, b scored) int {
			return cmp.Or(cmp.Compare(a.Score, b.Score), strings.Compare(a.Member, b.Member))
		})
		z := types.NewZSet[string](db, keys[0])
		all := z.All(ctx)
		if r.IntN(2) == 0 {
			all = z.Backward(ctx)
			slices.Reverse(l.unread)
		}
		l.next, l.stop = iter.Pull2(all)
		t.Cleanup(l.stop)
		l.read(t, 1)
		return l
	}

	// Few names and scores make writes meet the same members, and give a member equal versions.
	write := func(tx *store.Tx) (removed string) {
		z := types.NewZSet[string](tx, keys[0])
		member := fmt.Sprintf("m%04d", r.IntN([]int{4, n, n + 100}[r.IntN(3)]))
		var err error
		switch choice := r.IntN(20); {
		case choice == 0:
			err = tx.Rename(ctx, keys[0], keys[1])
			slices.Reverse(keys)
		case choice == 1:
			var popped scored
			popped, _, err = z.PopMin(ctx)
			removed = popped.Member
		case choice < 5:
			_, err = z.Remove(ctx, member)
			removed = member
		case choice < 7:
			_, err = z.Remove(ctx, member)
			require.NoError(t, err)
			scores[member] = float64(r.IntN(4))
			_, err = z.Add(ctx, member, scores[member])
			require.NoError(t, err)
			return member
		default:
			scores[member] = float64(r.IntN(4))
			_, err = z.Add(ctx, member, scores[member])
		}
		require.NoError(t, err)
		delete(scores, removed)
		return removed
	}

	var loops []*modelLoop
	transact := func(outcome error) {
		oldKeys := slices.Clone(keys)
		var oldScores map[string]float64
		if outcome != nil {
			oldScores = maps.Clone(scores)
		}
		var removed []string
		require.Equal(t, outcome, s.Update(ctx, func(_ context.Context, tx *store.Tx) error {
			var inner *modelLoop
			for range 1 + r.IntN(8) {
				if inner == nil && r.IntN(100) == 0 {
					inner = begin(tx)
				}
				member := write(tx)
				removed = append(removed, member)
				if inner != nil {
					inner.removed[member] = true
				}
			}
			if inner != nil {
				require.False(t, inner.read(t, 2*n))
			}
			return outcome
		}, oldKeys...))

		if outcome != nil {
			keys = oldKeys
			scores = oldScores
			return
		}
		for _, l := range loops {
			for _, member := range removed {
				l.removed[member] = true
			}
		}
	}

	for range steps {
		transact([]error{nil, nil, errNo}[r.IntN(3)])
		if len(loops) < maxLoops && r.IntN(10) == 0 {
			loops = append(loops, begin(s))
		}
		if len(loops) == 0 {
			continue
		}
		i := r.IntN(len(loops))
		if r.IntN(100) == 0 || !loops[i].read(t, r.IntN(1+20*i)) {
			loops[i].stop()
			loops = slices.Delete(loops, i, i+1)
		}
	}
	for _, l := range loops {
		require.False(t, l.read(t, 2*n))
	}
}

// TestZSetLoopsRunConcurrently begins and ends loops beside a writer, and beside batches that are large enough to be read
// without the stripe's lock.
func TestZSetLoopsRunConcurrently(t *testing.T) {
	const n, size, readers = 200, 20 << 10, 4
	rounds := testenv.Short(12, 4)
	s, ctx := newStore(t), t.Context()
	members := make([]scored, n)
	for i := range members {
		members[i] = scored{fmt.Sprintf("%04d%s", i, strings.Repeat(" ", size)), float64(i)}
	}
	z := newZSet(t, s, "z", members...)

	var wg sync.WaitGroup
	for reader := range readers {
		wg.Go(func() {
			for round := range rounds {
				seen := map[string]bool{}
				for m, err := range z.All(ctx) {
					if err == nil {
						_, err = z.Incr(ctx, members[(7*len(seen)+reader)%n].Member, float64(round-rounds/2))
					}
					if err != nil || seen[m.Member[:4]] {
						t.Errorf("got the error %v or a repeated member", err)
						return
					}
					seen[m.Member[:4]] = true
				}
				if len(seen) != n {
					t.Errorf("got %d members, want %d", len(seen), n)
				}
			}
		})
	}
	wg.Wait()
}
