package queue

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// An offsetClock is a system clock that can be set.
type offsetClock struct{ offset atomic.Int64 }

func (c *offsetClock) Now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

func (c *offsetClock) AfterFunc(d time.Duration, f func()) store.Timer { return time.AfterFunc(d, f) }

// scheduleTest runs test, which starts on a Saturday at midnight, and returns the jobs' scheduled times and the log.
func scheduleTest(t *testing.T, test func(*testing.T, *Queue[int], *offsetClock)) (times []string, log string) {
	var lines logWriter
	clock := new(offsetClock)
	o := store.Options{Clock: clock, Logger: slog.New(slog.NewTextHandler(&lines, nil))}
	bubble(t, o, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		test(t, q, clock)
		for _, e := range entries(t, q, Ready) {
			times = append(times, e.Scheduled.UTC().Format("Mon 15:04"))
		}
		log = strings.Join(lines.take(), "")
	})
	return times, log
}

func daily(hour int) Schedule { return Schedule{Name: "a", Cron: fmt.Sprintf("0 %d * * *", hour)} }

func TestDowntimeAddsJobForLatestTime(t *testing.T) {
	for want, s := range map[string]Schedule{"Mon 03:00": daily(3), "Tue 01:00": {Name: "a", Every: minInterval}} {
		times, log := scheduleTest(t, func(t *testing.T, q *Queue[int], _ *offsetClock) {
			repeat(t, q, s)()
			pass(73 * time.Hour)
			repeat(t, q, s)()
		})
		require.Equal(t, []string{want}, times)
		require.Contains(t, log, "schedule is late")
	}
}

func TestChangedScheduleLosesNoTime(t *testing.T) {
	times, log := scheduleTest(t, func(t *testing.T, q *Queue[int], _ *offsetClock) {
		for _, hour := range []int{3, 4, 4, 5, 5} { // the service runs only at midnight
			repeat(t, q, daily(hour))()
			pass(24 * time.Hour)
		}
	})
	require.Equal(t, []string{"Sat 03:00", "Sun 04:00", "Mon 04:00", "Tue 05:00"}, times)
	require.Equal(t, 2, strings.Count(log, "schedule changed"))
}

func TestTwoSpecificationsDuringDeployment(t *testing.T) {
	times, log := scheduleTest(t, func(t *testing.T, q *Queue[int], _ *offsetClock) {
		stopOld := repeat(t, q, daily(1))
		stopNew := repeat(t, q, daily(3))
		pass(2 * time.Hour)
		stopOld()
		stopNew()
		pass(2 * time.Hour)
		repeat(t, q, daily(3))
	})
	require.Equal(t, []string{"Sat 01:00", "Sat 03:00"}, times)
	require.Equal(t, 1, strings.Count(log, "schedule changed"))
}

func TestChangeOfScheduleFromOlderVersion(t *testing.T) {
	times, _ := scheduleTest(t, func(t *testing.T, q *Queue[int], _ *offsetClock) {
		state := types.NewHash[string, string](q.untyped.store, q.untyped.keys[stateKey])
		_, err := state.Set(t.Context(), "repeat:a", "946684800000 0s UTC 0 3 * * *")
		require.NoError(t, err)
		pass(5 * time.Hour)
		repeat(t, q, daily(4))
	})
	require.Equal(t, []string{"Sat 03:00"}, times)
}

func TestScheduleContinuesAfterClockWasAhead(t *testing.T) {
	times, log := scheduleTest(t, func(t *testing.T, q *Queue[int], clock *offsetClock) {
		repeat(t, q, Schedule{Name: "a", Every: time.Hour})
		clock.offset.Store(int64(48 * time.Hour))
		pass(2 * time.Minute)
		clock.offset.Store(0)
		pass(2 * time.Hour)
	})
	require.Equal(t, []string{"Mon 00:00", "Sat 01:00", "Sat 02:00"}, times)
	require.Equal(t, 1, strings.Count(log, "clock was set back"))
}

func TestSmallClockStepRepeatsNoTime(t *testing.T) {
	times, log := scheduleTest(t, func(t *testing.T, q *Queue[int], clock *offsetClock) {
		repeat(t, q, daily(1))
		pass(time.Hour)
		clock.offset.Store(int64(-30 * time.Second))
		repeat(t, q, daily(1))
		pass(time.Hour)
	})
	require.Equal(t, []string{"Sat 01:00"}, times)
	require.NotContains(t, log, "schedule")
}

func TestSchedules(t *testing.T) {
	scheduleTest(t, func(t *testing.T, q *Queue[int], _ *offsetClock) {
		midnight := time.UnixMilli(time.Now().UnixMilli())
		repeat(t, q, Schedule{Name: "b", Every: time.Hour})
		repeat(t, q, Schedule{Name: "a", Cron: "0 9 * * *", Location: time.FixedZone("east", 3600)})
		pass(90 * time.Minute)
		all, err := q.Schedules(t.Context())
		require.NoError(t, err)
		require.Equal(t, []ScheduleStatus{
			{Name: "a", Spec: "0 9 * * * east", Next: midnight.Add(8 * time.Hour)},
			{Name: "b", Spec: "every 1h0m0s", Last: midnight.Add(time.Hour), Next: midnight.Add(2 * time.Hour)},
		}, all)
	})
}

func FuzzParseScheduleState(f *testing.F) {
	f.Add("5 0s UTC 0 3 * * *", "1 2 3 1h0m0s UTC ")
	f.Add("-5 0s Europe/Berlin @daily", "")
	f.Fuzz(func(t *testing.T, last, current string) {
		s := parseScheduleState(last, current)
		if due := s.due(); !due.IsZero() {
			require.Greater(t, due.UnixMilli(), s.last)
		}
		s.exists = true
		require.Equal(t, s, parseScheduleState(s.fields()))
	})
}
