package engine

import (
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/test/testenv"
)

var longFlag = flag.Bool("long", false, "let 5 million keys expire, take 5000 cuts, export collections of a million")

// TestVeryManyKeysExpireWithinOneMinute expires ten of every eleven keys within a minute. It bounds the work done
// under one lock and the remaining memory, and logs the timings.
func TestVeryManyKeysExpireWithinOneMinute(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	n, stripes := 100_000, 4
	if *longFlag {
		n, stripes = 5_000_000, 64
	}
	clock := newFakeClock()
	var e *Engine
	before := heapInUse()
	full := heapOf(func() {
		e = newEngine(t, Options{Clock: clock, Stripes: stripes})
		for i := range n {
			at := clock.ms() + 1 + int64(i)*time.Minute.Milliseconds()/int64(n)
			putUntil(t, e, string(key("volatile:%08d", i).B), at)
			if i%10 == 0 {
				put(t, e, string(key("stays:%08d", i).B))
			}
		}
	})
	var holds []time.Duration
	limit, last := 0, time.Now()
	e.Attach(e.Tap(func(r Record) {
		limit = max(limit, effects(t, r))
		now := time.Now()
		holds, last = append(holds, now.Sub(last)), now
	}))
	began := time.Now()
	clock.advance(time.Minute + expiryGap*time.Millisecond)
	took := time.Since(began)
	e.Attach(nil)
	slices.Sort(holds)
	left := heapInUse() - before
	t.Logf("%d keys: %d ns each, %d holds of up to %d keys; 1 in 1000 takes longer than %v, the longest %v; heap %d MB, then %d",
		n, took.Nanoseconds()/int64(n), len(holds), limit, holds[len(holds)*999/1000], holds[len(holds)-1], full>>20, left>>20)
	require.EqualValues(t, n/10, e.Len(0))
	require.LessOrEqual(t, limit, expiryBatch, "too many keys were deleted under one lock")
	require.Less(t, left, full/4, "the heap must shrink when ten of eleven keys have expired")
	checkAccounts(t, e)
}

// TestFieldExpiryIsBatched checks that expiring fields count toward the batch limit as keys do.
func TestFieldExpiryIsBatched(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock, Stripes: 1})
	for i := range 100 {
		change(t, e, func(tx *Tx) error {
			fields, pairs := [][]byte{}, [][]byte{}
			for f := range 2*expiryBatch - 1 {
				name := key("field%d", f).B
				fields, pairs = append(fields, name), append(pairs, name, nil)
			}
			_, err := tx.HashPut(key("hash%d", i), pairs...)
			if err != nil {
				return err
			}
			return tx.HashDeadline(key("hash%d", i), clock.ms()+10, fields...)
		})
	}
	limit := 0
	e.Attach(e.Tap(func(r Record) { limit = max(limit, effects(t, r)) }))
	clock.advance(time.Second)
	e.Attach(nil)
	require.Zero(t, e.Len(0))
	require.Less(t, limit, 2*expiryBatch)
}

// effects returns the number of keys and fields that rec deletes.
func effects(t testing.TB, rec Record) (n int) {
	r := effect.NewReader(rec.Effects)
	for ef, ok := r.Next(); ok; ef, ok = r.Next() {
		n += max(1, len(ef.Blobs))
	}
	require.NoError(t, r.Err())
	return n
}

// TestTimerOfDistantExpiration checks that a delay of more than 292 years does not overflow a Duration, which would
// make a custom clock's timer fire endlessly.
func TestTimerOfDistantExpiration(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock})
	for _, at := range []int64{1 << 62, 1 << 50, 1 << 44} {
		putUntil(t, e, "k", at)
		require.Nil(t, clock.next(clock.Now().AddDate(200, 0, 0)), "expiration time %d", at)
	}
}
