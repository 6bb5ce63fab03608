package simulation

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
)

// A wrongClock differs from the system clock by an offset.
type wrongClock struct{ offset atomic.Int64 }

func (c *wrongClock) setOffset(d time.Duration) { c.offset.Store(int64(d)) }

func (c *wrongClock) Now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

func (c *wrongClock) AfterFunc(d time.Duration, f func()) store.Timer { return time.AfterFunc(d, f) }

func TestBrieflyWrongClockDeletesNothing(t *testing.T) {
	for _, offset := range []time.Duration{-30 * day, 30 * day} {
		synctest.Test(t, func(t *testing.T) {
			conn := newCloud().connect()
			clock := new(wrongClock)
			o, log := withLog(options(conn))
			o.Clock = clock
			s := open(t, vfstest.NewMem(), o)
			write := func(n int, pause time.Duration) {
				for range n {
					upload(t, s, "a", fmt.Sprint(s.Position()+1))
					sleep(pause)
				}
			}
			began := time.Now()
			write(12, day/4)
			clock.setOffset(offset)
			write(30, time.Second)
			clock.setOffset(0)
			write(3, time.Second)

			got, err := contentsAt(t, conn.cloud, store.Point{Time: began.Add(time.Minute)})
			require.NoError(t, err)
			require.Equal(t, "1", got["a"])
			requireBackup(t, conn.cloud, s)
			require.Contains(t, log.String(), "the clock was set back")

			conn.always(refused)
			set(t, s, "b", "1")
			clock.setOffset(offset)
			sleep(time.Minute)
			require.Equal(t, time.Minute, s.PersistenceStatus().Backup.Lag)
		})
	}
}

func TestTimeThatTheClockShowedTwiceIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		clock := new(wrongClock)
		o := options(c)
		o.Clock = clock
		s := open(t, vfstest.NewMem(), o)
		upload(t, s, "a", "good")
		at := time.Now().Add(time.Minute)
		sleep(2 * time.Minute)

		// Both writes are in one round.
		set(t, s, "a", "bad")
		sleep(100 * time.Millisecond)
		clock.setOffset(-5 * time.Minute)
		upload(t, s, "b", "later")
		_, err := contentsAt(t, c, store.Point{Time: at})
		require.ErrorIs(t, err, persist.ErrGap)
		require.ErrorContains(t, err, "near one of [1 3]")
		got, err := contentsAt(t, c, store.Point{Position: 1})
		require.NoError(t, err)
		require.Equal(t, map[string]string{"a": "good"}, got)
	})
}

func TestTimesAndRetentionWorkAfterClockIsCorrected(t *testing.T) {
	testenv.Sequential(t)
	for _, offset := range []time.Duration{-50 * 365 * day, -3 * day, 3 * day, 365 * day} {
		for _, everyDay := range []bool{false, true} {
			t.Run(fmt.Sprintf("%v/%v", offset, everyDay), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newCloud()
					clock := new(wrongClock)
					o := options(c)
					o.Clock = clock
					s := open(t, vfstest.NewMem(), o)
					began := time.Now()
					for i := range 20 {
						if i == 1 || everyDay {
							clock.setOffset(offset)
							upload(t, s, "a", "wrong clock")
							sleep(time.Minute)
							clock.setOffset(0)
						}
						for hour := range 4 {
							sleep(time.Until(began.Add(time.Duration(24*i+6*hour+1) * time.Hour)))
							upload(t, s, "a", fmt.Sprint(i, hour))
						}
					}

					for i := 13; i < 20; i++ {
						got, err := contentsAt(t, c, store.Point{Time: began.Add(time.Duration(24*i+8) * time.Hour)})
						require.NoError(t, err, "on day %d", i)
						require.Equal(t, fmt.Sprint(i, 1), got["a"])
					}
					first, _ := c.get(c.names("snapshots/")[0])
					require.Less(t, time.Since(first.created), 14*day, "retention should go on")
				})
			})
		}
	}
}

func TestClockThatStaysAheadKeepsWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		clock := new(wrongClock)
		o := options(c)
		o.Clock = clock
		s := open(t, vfstest.NewMem(), o)
		for i := range 12 {
			if i == 9 {
				clock.setOffset(30 * day)
			}
			upload(t, s, "a", fmt.Sprint(i))
			sleep(day)
		}
		got, err := contentsAt(t, c, store.Point{Time: time.Now().Add(-7*day + time.Minute)})
		require.NoError(t, err)
		require.Equal(t, "5", got["a"])

		// The writes of these days have other times.
		clock.setOffset(0)
		require.NoError(t, s.Close())
		_, err = contentsAt(t, c, store.Point{Time: time.Now().Add(-day)})
		require.ErrorIs(t, err, persist.ErrGap)
		got, err = contentsAt(t, c, store.Point{Time: time.Now()})
		require.NoError(t, err)
		require.Equal(t, "11", got["a"])
	})
}

func TestClockThatIsBehindNeverSelectsLaterWrite(t *testing.T) {
	for _, offset := range []time.Duration{-10 * time.Minute, -2 * day} {
		synctest.Test(t, func(t *testing.T) {
			c := newCloud()
			clock := new(wrongClock)
			o := options(c)
			o.Clock = clock
			s := open(t, vfstest.NewMem(), o)
			var before time.Time
			for _, value := range []string{"good", "bad"} {
				sleep(time.Hour)
				before = time.Now().Add(-time.Second)
				upload(t, s, "a", value)
				clock.setOffset(offset)
				upload(t, s, "b", value)
				clock.setOffset(0)
			}
			sleep(time.Minute)
			_, err := contentsAt(t, c, store.Point{Time: before})
			require.ErrorIs(t, err, persist.ErrGap, "with an offset of %v", offset)

			// Only the wrong clock has shown this time, and the right state is the one before it was set back.
			_, err = contentsAt(t, c, store.Point{Time: before.Add(-55 * time.Minute)})
			require.ErrorContains(t, err, "near one of [1 ")
		})
	}
}

// runWith runs a store for one write, with a clock that is wrong by the first offset in Open and by the second later.
func runWith(t *testing.T, c *cloud, disk vfs.FS, opening, writing time.Duration) {
	clock := new(wrongClock)
	o := options(c)
	o.Clock = clock
	clock.setOffset(opening)
	s := open(t, disk, o)
	clock.setOffset(writing)
	set(t, s, "a", time.Now().String())
	require.NoError(t, s.Close())
}

func TestRepeatedJumpsKeepWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := newCloud(), vfstest.NewMem()
		for range 6 {
			runWith(t, c, disk, 0, 0)
			sleep(day + time.Minute)
		}
		for _, offset := range []time.Duration{30 * day, 60 * day, 90 * day, 0} {
			runWith(t, c, disk, offset, offset)
		}
		_, err := contentsAt(t, c, store.Point{Position: 2})
		require.NoError(t, err)
	})
}

func TestRetentionWorksIfEachRunStartsWithoutTime(t *testing.T) {
	testenv.Sequential(t)
	for _, pause := range []time.Duration{day, 30 * day} {
		synctest.Test(t, func(t *testing.T) {
			c, disk := newCloud(), vfstest.NewMem()
			epoch := time.Now().Add(-3650 * day)
			for range 30 {
				runWith(t, c, disk, time.Until(epoch), 0)
				sleep(pause)
			}
			_, err := contentsAt(t, c, store.Point{Position: 10})
			require.ErrorIs(t, err, persist.ErrGap)
			_, err = contentsAt(t, c, store.Point{Position: 24})
			require.NoError(t, err)
		})
	}
}

func TestWriteAfterExpirationHasItsOwnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		o, log := withLog(options(c))
		s := open(t, vfstest.NewMem(), o)
		set(t, s, "session", "1")
		_, err := s.Expire(t.Context(), "session", time.Hour)
		require.NoError(t, err)

		// The write follows the expiration before the log has been flushed.
		sleep(time.Hour - time.Millisecond)
		for s.Position() == 2 {
			sleep(100 * time.Microsecond)
		}
		upload(t, s, "a", "1")
		require.NotContains(t, log.String(), "set back")
	})
}

func TestFullBucketKeepsWindowAfterClockWasBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := newCloud(), vfstest.NewMem()
		for _, offset := range []time.Duration{0, -30 * day, 0} {
			sleep(time.Hour)
			runWith(t, c, disk, offset, offset)
		}
		c.setLimit(c.size(), syscall.ENOSPC)
		s := open(t, disk, options(c))
		sleep(time.Minute)
		require.ErrorIs(t, s.PersistenceStatus().Backup.Err, syscall.ENOSPC)
		_, err := contentsAt(t, c, store.Point{Position: 1})
		require.NoError(t, err)
		_, err = bucket.Verify(t.Context(), c)
		require.NoError(t, err)
	})
}
