package pacer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const mb = 1 << 20

// A simulation presents the observations of an imaginary process to a policy.
type simulation struct {
	policy policy
	now    observation
	pause  time.Duration
}

// simulate returns a simulation of a process that has just finished a collection. If o has no goal, it gets the
// runtime's.
func simulate(o observation) *simulation {
	o.time = time.Unix(1, 0)
	o.processors = 2
	if o.goal == 0 {
		o.goal = o.live + (o.live+o.stacks+o.globals)*o.percent/100
	}
	return &simulation{now: o}
}

// poll lets the last pause elapse, and returns the policy's next action.
func (s *simulation) poll() action {
	s.now.time = s.now.time.Add(s.pause)
	var next action
	next, s.pause = s.policy.decide(s.now)
	return next
}

// endCollection ends a collection that has marked the given bytes.
func (s *simulation) endCollection(live int64) {
	s.now.cycles++
	s.now.live = live
	s.now.goal = live + live*s.now.percent/100
}

// never is the result of allowedGarbage if the policy leaves the collection to the runtime.
const never = -1

// allowedGarbage allocates garbage until the policy starts a collection, and returns its size.
func (s *simulation) allowedGarbage() int64 {
	for garbage := int64(0); garbage < s.now.goal-s.now.live; garbage += mb {
		if s.poll() == collect {
			return garbage
		}
		s.now.allocated += mb
	}
	return never
}

// nextAction polls for the given time, and returns the first action other than wait.
func (s *simulation) nextAction(limit time.Duration) action {
	for end := s.now.time.Add(limit); s.now.time.Add(s.pause).Before(end); {
		if next := s.poll(); next != wait {
			return next
		}
	}
	return wait
}

func TestAllowedGarbage(t *testing.T) {
	for name, c := range map[string]struct {
		observation
		want int64
	}{
		"only data":      {observation{data: 1000 * mb, live: 1000 * mb, percent: 100}, 125 * mb},
		"little data":    {observation{data: 50 * mb, live: 50 * mb, percent: 100}, minGarbage},
		"too little":     {observation{data: 23 * mb, live: 23 * mb, goal: 100 * mb, percent: 100}, never},
		"small saving":   {observation{data: 25 * mb, live: 25 * mb, percent: 100}, never},
		"GOGC=400":       {observation{data: 1000 * mb, live: 1000 * mb, percent: 400}, 500 * mb},
		"GOGC=25":        {observation{data: 800 * mb, live: 800 * mb, percent: 25}, 25 * mb},
		"GOGC=off":       {observation{data: 1000 * mb, live: 1000 * mb, goal: 3000 * mb, percent: -1}, never},
		"low GOMEMLIMIT": {observation{data: 1000 * mb, live: 1000 * mb, goal: 1120 * mb, percent: 100}, never},

		"program without pointers": {observation{data: 500 * mb, live: 900 * mb, percent: 100}, 410 * mb},
		"stacks and globals": {
			observation{data: 500 * mb, live: 600 * mb, stacks: 30 * mb, globals: 20 * mb, percent: 100}, 160 * mb},
		"large program":      {observation{data: 200 * mb, live: 1200 * mb, percent: 100}, never},
		"data with pointers": {observation{data: 500 * mb, live: 500 * mb, scannable: 300 * mb, percent: 100}, 300 * mb},
		"more data than heap": {
			observation{data: 2000 * mb, live: 1000 * mb, scannable: 500 * mb, percent: 100}, 500 * mb},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, c.want, simulate(c.observation).allowedGarbage()) })
	}
}

// simulateStore returns a simulation of a process that has only a store of 1000 MiB, and has been polled once.
func simulateStore() *simulation {
	s := simulate(observation{data: 1000 * mb, live: 1000 * mb, percent: 100})
	s.poll()
	return s
}

func TestAddedDataIsNotGarbage(t *testing.T) {
	s := simulateStore()
	s.now.allocated += 500 * mb
	s.now.data += 500 * mb
	require.Equal(t, int64(188*mb), s.allowedGarbage())
}

func TestDeletedDataIsGarbage(t *testing.T) {
	s := simulateStore()
	s.now.data -= 50 * mb
	require.Equal(t, int64(69*mb), s.allowedGarbage())
}

func TestGarbageWithPointersDoesNotRaiseAllowance(t *testing.T) {
	s := simulateStore()
	s.now.allocated += 200 * mb
	s.now.scannable += 300 * mb
	require.Equal(t, collect, s.poll())
}

func TestDataAddedAfterMarkingDoesNotHideProgram(t *testing.T) {
	s := simulateStore()
	s.endCollection(1400 * mb)
	s.now.data += 300 * mb
	require.Equal(t, int64(420*mb), s.allowedGarbage())
}

func TestOneCollectionAtATime(t *testing.T) {
	s := simulateStore()
	require.Equal(t, int64(125*mb), s.allowedGarbage())
	s.now.allocated += 500 * mb
	require.Equal(t, wait, s.nextAction(time.Minute))

	s.endCollection(1000 * mb)
	require.Equal(t, int64(125*mb), s.allowedGarbage(), "expected the whole allowance after the collection")
}

func TestYieldsWhileOverloaded(t *testing.T) {
	s := simulateStore()
	for _, phase := range []struct{ runnable, want int64 }{{4, 125 * mb}, {6, 500 * mb}, {64, never}, {0, 125 * mb}} {
		s.now.runnable = phase.runnable
		require.Equal(t, phase.want, s.allowedGarbage(), "%d runnable goroutines", phase.runnable)
		s.endCollection(1000 * mb)
	}
}

func TestReleasesMemoryAfterDeletion(t *testing.T) {
	for name, c := range map[string]struct {
		before, after, program int64
		released               bool
	}{
		"everything":             {1000 * mb, 0, 0, true},
		"a third":                {900 * mb, 600 * mb, 0, true},
		"a fifth":                {1000 * mb, 800 * mb, 0, false},
		"few bytes":              {50 * mb, 30 * mb, 0, false},
		"small part of the heap": {200 * mb, 0, 1000 * mb, false},
		"without pacing":         {200 * mb, 0, 590 * mb, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := simulate(observation{data: c.before, live: c.before + c.program, percent: 100})
			s.poll()
			s.now.data = c.after
			deleted := s.now.time

			releases := 0
			for next := wait; next != stop && s.now.time.Sub(deleted) < time.Minute; {
				next = s.poll()
				if next == release {
					releases++
					require.WithinRange(t, s.now.time, deleted.Add(releaseDelay), deleted.Add(3*time.Second))
				}
				if next == collect || next == release {
					s.endCollection(c.after + c.program)
				}
			}
			require.Equal(t, c.released, releases > 0)
			require.LessOrEqual(t, releases, 1)
		})
	}
}

func TestReleasesMemoryDuringAndAfterLongDeletion(t *testing.T) {
	s := simulateStore()
	start := s.now.time
	var left []int64 // the data at each release
	for next := wait; next != stop; {
		s.now.data = max(1000-s.now.time.Sub(start).Milliseconds()/20, 0) * mb
		next = s.poll()
		if next == release {
			left = append(left, s.now.data)
		}
		if next == collect || next == release {
			s.endCollection(s.now.data)
		}
	}
	require.Len(t, left, 4, "expected releases after about 10, 15 and 20 seconds, and one after the end")
	require.Zero(t, left[3])
}

func TestRefilledStoreKeepsMemory(t *testing.T) {
	s := simulateStore()
	s.now.data = 0
	require.Equal(t, wait, s.nextAction(releaseDelay/2))
	s.now.data = 1000 * mb
	require.Equal(t, wait, s.nextAction(time.Minute))
}

func TestStopsWithoutWork(t *testing.T) {
	require.Equal(t, stop, simulate(observation{data: minData - 1, live: minData, percent: 100}).poll())
	require.Equal(t, stop, simulate(observation{data: 1000 * mb, live: 1000 * mb, percent: -1}).poll())
}

func TestPauseFollowsAllocation(t *testing.T) {
	s := simulateStore()
	s.nextAction(time.Second)
	require.Equal(t, idlePause, s.pause)

	s.now.allocated += mb
	s.poll()
	require.Equal(t, busyPause, s.pause)

	s.now.allocated += 93 * mb
	s.poll()
	require.InEpsilon(t, busyPause/3, s.pause, 0.01, "expected the time for the remaining 31 MiB")
}

func TestPollsOftenWhileSmallStoreGrows(t *testing.T) {
	s := simulate(observation{data: minData, live: minData, percent: 100})
	s.nextAction(time.Second)
	require.Equal(t, idlePause, s.pause)

	s.now.data += mb
	s.poll()
	require.Equal(t, busyPause, s.pause)
}
