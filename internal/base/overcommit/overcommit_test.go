package overcommit

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type fakeStore struct{ elapsed time.Duration }

func (s *fakeStore) Wall() time.Time { return time.Unix(1e9, 0).Add(s.elapsed) }

// exhaust reserves keys like the given one until the budget is used up, and returns their number.
func exhaust(ctx context.Context, like Key, ttl time.Duration) (n int) {
	for ; n < 2*maxCounters; n++ {
		key := like
		key.Name += strconv.Itoa(n)
		r := Reserve(ctx, key)
		if !r.Granted() {
			break
		}
		r.End(ttl)
	}
	return n
}

func TestLimits(t *testing.T) {
	s := new(fakeStore)
	require.Zero(t, exhaust(t.Context(), Key{Store: s}, Forever))

	ctx := With(t.Context(), 10)
	require.Equal(t, 1040, exhaust(ctx, Key{Store: s}, Forever))
	require.Equal(t, 1040, exhaust(ctx, Key{Store: s}, Forever), "expected the same keys to cost nothing more")
	require.Zero(t, exhaust(ctx, Key{Store: s, DB: 1}, Forever))
	require.Equal(t, 17_000, exhaust(ctx, Key{Store: s, Counter: true}, Forever))
	require.Equal(t, 104, exhaust(ctx, Key{Store: new(fakeStore), Name: strings.Repeat("x", 9*128)}, Forever))
}

func TestKeyCountsUntilReservationsEndAndItExpires(t *testing.T) {
	s := new(fakeStore)
	ctx := With(t.Context(), 0)
	first := Reserve(ctx, Key{Store: s, Name: "held"})
	second := first.Clone()
	third := first.Clone()
	first.End(0)
	require.Equal(t, 999, exhaust(ctx, Key{Store: s, Name: "a"}, time.Hour))
	s.elapsed += time.Hour
	require.Equal(t, 999, exhaust(ctx, Key{Store: s, Name: "b"}, time.Hour))

	second.End(time.Minute)
	third.End(time.Second)
	s.elapsed += time.Minute - 1
	require.Zero(t, exhaust(ctx, Key{Store: s, Name: "c"}, time.Hour))
	s.elapsed++
	require.Equal(t, 1, exhaust(ctx, Key{Store: s, Name: "c"}, time.Hour))
}

func TestConcurrentReservationsLeaveNothing(t *testing.T) {
	s := new(fakeStore)
	ctx := With(t.Context(), 0)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for i := range 1000 {
				r := Reserve(ctx, Key{Store: s, Name: strconv.Itoa(i % 3)})
				r.Clone().End(0)
				r.End(0)
			}
		})
	}
	wg.Wait()
	require.Equal(t, 1000, exhaust(ctx, Key{Store: s, Name: "a"}, Forever))
}
