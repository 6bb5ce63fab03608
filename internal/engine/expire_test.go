package engine

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/ds/dstest"
	"github.com/residedb/reside/internal/test/testenv"
)

func TestExpiryBoundary(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock})
	change(t, e, func(tx *Tx) error { tx.SetActiveExpire(false); return nil })
	putUntil(t, e, "k", clock.ms()+10)
	clock.advance(10 * time.Millisecond)
	require.True(t, exists(t, e, key("k")), "a key must still exist exactly at its expiration time")
	clock.advance(time.Millisecond)
	require.EqualValues(t, 1, e.Len(0), "without active expiry, an expired key must remain until it is accessed")
	require.False(t, exists(t, e, key("k")))
	require.EqualValues(t, 0, e.Len(0), "a lookup must delete the expired key")
	require.EqualValues(t, 1, e.Stats().Expired)
	checkAccounts(t, e)
}

func TestActiveExpiry(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock})
	for i := range 1000 {
		putUntil(t, e, string(key("k%d", i).B), clock.ms()+10)
	}
	h := key("hash")
	change(t, e, func(tx *Tx) error {
		for i := range 100 {
			if _, err := tx.HashPut(h, key("f%d", i).B, []byte("v")); err != nil {
				return err
			}
		}
		return tx.HashDeadline(h, clock.ms()+10, bytesOf("f1", "f2", "f3")...)
	})
	require.Equal(t, 1, clock.pending())
	clock.advance(10 * time.Millisecond)
	require.EqualValues(t, 1001, e.Len(0))
	clock.advance(time.Millisecond)
	require.EqualValues(t, 1, e.Len(0), "active expiry must delete keys without a lookup")
	change(t, e, func(tx *Tx) error {
		ent, err := tx.LookupNoEffects(h)
		require.Equal(t, 97, ent.Hash().Len())
		return err
	})
	require.Zero(t, clock.pending(), "expected no timer when no TTL is left")
	require.Equal(t, 1, clock.fired)
	checkAccounts(t, e)
}

// setClock is the system clock plus an adjustable offset.
type setClock struct {
	clocks.System
	ahead atomic.Int64
}

func (c *setClock) Now() time.Time { return time.Now().Add(time.Duration(c.ahead.Load())) }

// TestExpiryAfterClockJump checks that active expiry follows the system clock when it jumps forward or backward.
func TestExpiryAfterClockJump(t *testing.T) {
	require.EqualValues(t, 1000, clocks.MaxTimerDelay(clocks.System{}))
	synctest.Test(t, func(t *testing.T) {
		require.Greater(t, clocks.MaxTimerDelay(clocks.System{}), int64(time.Hour),
			"the timer delay must not be capped in a synctest bubble, whose clock cannot jump")
		clock := &setClock{}
		e := newEngine(t, Options{Clock: clock})
		e.timer.maxDelay = 1000
		putUntil(t, e, "k", e.Now()+time.Hour.Milliseconds())
		time.Sleep(10 * time.Second)
		require.EqualValues(t, 1, e.Len(0))
		clock.ahead.Store(int64(2 * time.Hour))
		time.Sleep(time.Second)
		synctest.Wait()
		require.Zero(t, e.Len(0))

		putUntil(t, e, "k", e.Now()+time.Minute.Milliseconds())
		clock.ahead.Store(0)
		time.Sleep(time.Hour)
		require.EqualValues(t, 1, e.Len(0), "a key must not expire early after the clock moves backward")
		time.Sleep(time.Hour + time.Minute + time.Second)
		synctest.Wait()
		require.Zero(t, e.Len(0))
	})
}

// TestActiveExpiryBoundary checks that a key survives an expiry run at exactly its expiration time.
func TestActiveExpiryBoundary(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock, Stripes: 1})
	putUntil(t, e, "past", clock.ms()+10)
	putUntil(t, e, "now", clock.ms()+11)
	clock.advance(11 * time.Millisecond)
	require.EqualValues(t, 1, e.Len(0))
	require.True(t, exists(t, e, key("now")))
	clock.advance(expiryGap * time.Millisecond)
	require.EqualValues(t, 0, e.Len(0))
}

func TestIdleStoreHasNoTimer(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock})
	put(t, e, "a", "b")
	require.Zero(t, clock.pending())
	clock.advance(24 * time.Hour)
	require.Zero(t, clock.fired)
}

// TestExpiryWakeUps expires keys over a whole day and checks that nearby expiration times share a timer wake-up.
func TestExpiryWakeUps(t *testing.T) {
	testenv.Sequential(t)
	const keys = 20_000
	clock, day := newFakeClock(), 24*time.Hour
	e := newEngine(t, Options{Clock: clock})
	for i := range keys / 2 { // spread over the day, and concentrated in one minute
		putUntil(t, e, string(key("day%d", i).B), clock.ms()+int64(i)*2*day.Milliseconds()/keys)
		putUntil(t, e, string(key("minute%d", i).B), clock.ms()+time.Hour.Milliseconds()+int64(i)*2*time.Minute.Milliseconds()/keys)
	}
	require.Equal(t, 1, clock.pending())
	clock.advance(day + time.Second)
	require.EqualValues(t, 0, e.Len(0))
	require.Zero(t, clock.pending())
	require.LessOrEqual(t, clock.fired, keys/2+60*10+1, "the expiry timer must fire at most ten times per second")
	t.Logf("%d keys, %d wake-ups", keys, clock.fired)
}

func TestEarlierDeadlineResetsTimer(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock})
	putUntil(t, e, "late", clock.ms()+time.Hour.Milliseconds())
	putUntil(t, e, "soon", clock.ms()+1000)
	require.Equal(t, 1, clock.pending(), "the previous timer must be stopped")
	clock.advance(1001 * time.Millisecond)
	require.EqualValues(t, 1, e.Len(0))
	require.Equal(t, 1, clock.pending())
	clock.advance(time.Hour)
	require.EqualValues(t, 0, e.Len(0))
}

// TestReplacedTimerFires fires a timer just as it is replaced, and checks that the new timer remains the only one.
func TestReplacedTimerFires(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock})
	putUntil(t, e, "late", clock.ms()+2000)
	late := clock.next(clock.Now().Add(time.Hour)) // fired, but its goroutine has not run yet
	clock.now = clock.now.Add(-2001 * time.Millisecond)
	putUntil(t, e, "soon", clock.ms()+1000)
	late.f()
	require.Equal(t, 1, clock.pending())
	e.Close()
	require.Zero(t, clock.pending(), "Close must stop the timer")
}

func TestDistantDeadline(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock})
	putUntil(t, e, "k", 1<<62)
	clock.advance(100 * time.Hour)
	require.True(t, exists(t, e, key("k")))
	require.Equal(t, 1, clock.pending())
	require.Zero(t, clock.fired)
}

func TestActiveExpiryOffAndOn(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock})
	putUntil(t, e, "a", clock.ms()+10)
	change(t, e, func(tx *Tx) error { tx.SetActiveExpire(false); return nil })
	require.Zero(t, clock.pending())
	putUntil(t, e, "b", clock.ms()+5)
	clock.advance(time.Second)
	require.EqualValues(t, 2, e.Len(0))
	change(t, e, func(tx *Tx) error { tx.SetActiveExpire(true); return nil })
	clock.advance(time.Second)
	require.EqualValues(t, 0, e.Len(0))
	e.Close()
	change(t, e, func(tx *Tx) error { tx.SetActiveExpire(true); return nil })
	putUntil(t, e, "c", clock.ms()+5)
	require.Zero(t, clock.pending(), "a closed engine must not start a timer")
}

// TestReplicaHidesExpiredKeys also checks that the replica deletes them only when the primary does.
func TestReplicaHidesExpiredKeys(t *testing.T) {
	clock, log := newFakeClock(), new(recorder)
	primary := newEngine(t, Options{Clock: clock})
	primary.Attach(primary.Tap(log.sink))
	putUntil(t, primary, "k", clock.ms()+10)
	h := key("hash")
	change(t, primary, func(tx *Tx) error {
		if _, err := tx.HashPut(h, bytesOf("f", "v", "g", "w")...); err != nil {
			return err
		}
		return tx.HashDeadline(h, clock.ms()+10, []byte("f"))
	})
	replica := log.replay(t, Options{Clock: clock, Replica: true})
	require.Equal(t, primary.Dump(), replica.Dump())
	timers := clock.pending()
	require.Equal(t, 1, timers, "only the primary may have an expiry timer")

	clock.advance(11 * time.Millisecond)
	require.False(t, exists(t, replica, key("k")))
	require.EqualValues(t, 2, replica.Len(0), "a replica must hide an expired key without deleting it")
	require.EqualValues(t, 1, primary.Len(0))

	for _, r := range log.records[replica.Position():] {
		require.NoError(t, replica.Apply(r))
	}
	require.EqualValues(t, 1, replica.Len(0), "the primary's record must delete the key on the replica")
	require.Equal(t, primary.Dump(), replica.Dump())
	checkAccounts(t, replica)
}

// TestExpiredKeyIsWrittenAgain checks that a much later replay preserves a key that expired and was then recreated.
func TestExpiredKeyIsWrittenAgain(t *testing.T) {
	for _, replica := range []bool{false, true} {
		clock, log := newFakeClock(), new(recorder)
		primary := newEngine(t, Options{Clock: clock})
		primary.Attach(primary.Tap(log.sink))
		change(t, primary, func(tx *Tx) error { tx.SetActiveExpire(false); return nil })
		putUntil(t, primary, "k", clock.ms()+10)
		clock.advance(time.Second)
		put(t, primary, "k")
		clock.advance(time.Hour)
		copied := log.replay(t, Options{Clock: clock, Replica: replica})
		require.EqualValues(t, 1, copied.Len(0))
		require.Equal(t, primary.Dump(), copied.Dump())
		require.Equal(t, primary.Position(), copied.Position())
		checkAccounts(t, copied)
	}
}

func TestRandomKeyOfReplica(t *testing.T) {
	testenv.Sequential(t)
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock, Replica: true, Seed: 1})
	for i := range 50 {
		putUntil(t, e, string(key("dead%d", i).B), clock.ms()-1)
	}
	put(t, e, "a", "b", "c", "d")
	counts := map[string]int{}
	for range 4000 {
		change(t, e, func(tx *Tx) error {
			ent, err := tx.RandomEntry(0)
			counts[string(ent.Key())]++
			return err
		})
	}
	dstest.Uniform(t, counts, 4)
	require.EqualValues(t, 54, e.Len(0))
}

// TestDeadlinesAtRandom changes TTLs and advances the clock at random, and verifies the expiry bookkeeping after
// each step.
func TestDeadlinesAtRandom(t *testing.T) {
	testenv.Sequential(t)
	r := rand.New(rand.NewPCG(1, 1))
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock})
	for range testenv.Short(3000, 1000) {
		k := key("k%d", r.IntN(40))
		at := clock.ms() + r.Int64N(300) - 20
		change(t, e, func(tx *Tx) (err error) {
			switch r.IntN(7) {
			case 0:
				err = tx.PutString(k, nil, at*r.Int64N(2))
			case 1:
				_, err = tx.SetDeadline(k, at*r.Int64N(2))
			case 2:
				_, err = tx.Delete(k)
			case 3:
				_, err = tx.Rename(k, key("k%d", r.IntN(40)))
			case 4:
				if _, err = tx.HashPut(k, bytesOf("f", "v", "g", "v")...); err == nil {
					err = tx.HashDeadline(k, at, []byte("f"))
				}
			case 5:
				_, err = tx.HashDelete(k, []byte("f"))
			case 6:
				_, err = tx.HashPut(k, bytesOf("f", "w")...)
			}
			if IsWrongType(err) {
				err = nil
			}
			return err
		})
		if r.IntN(10) == 0 {
			clock.advance(time.Duration(r.IntN(100)) * time.Millisecond)
		}
		checkAccounts(t, e)
	}
}
