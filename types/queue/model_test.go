package queue

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// The options of the model's queue.
const (
	modelAttempts = 3
	modelMaxDead  = 3
	modelDeadAge  = time.Minute
	modelLease    = 10 * time.Second
	modelBackoff  = 2 * time.Second
	modelInterval = 3 * time.Second // of a rate limit
)

// A modelJob is the expected state of a job that has not been deleted.
type modelJob struct {
	id      string
	value   int
	options JobOptions

	state     string    // "waiting", "held", "running" or "dead"
	at        time.Time // when it is due, its lease expires, or it has failed
	lease     string
	failures  int
	lastError string
	mayForget bool // the store was full, so it may have dropped lastError
}

// A model applies random operations to a queue and to a list of jobs. It plays the part of the workers, so that it
// can let them stall at any point.
type model struct {
	t       *testing.T
	random  *rand.Rand
	store   *store.Store
	queue   *Queue[int]
	janitor janitor

	jobs         []*modelJob
	leases       []*lease             // that workers believe to hold
	nextStart    map[string]time.Time // by the key of a limit
	paused, full bool
	serial       int
}

// TestModel checks after each operation that every job is in exactly one state, which is the expected one.
func TestModel(t *testing.T) {
	testenv.Sequential(t)
	for round := range testenv.Long(300, testenv.Short(10, 3)) {
		random := testenv.Rand(t, round)
		bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
			m := &model{t: t, random: random, store: s, nextStart: map[string]time.Time{}}
			m.queue = New[int](s, "q", Options{
				MaxAttempts: modelAttempts, MaxDead: modelMaxDead, MaxDeadAge: modelDeadAge, Lease: modelLease,
				Backoff: func(int) time.Duration { return modelBackoff },
			})
			other := types.NewString[string](s, "other") // fills the store even if the queue is empty
			require.NoError(t, other.Set(t.Context(), "1"))
			operations := []func(){
				m.add, m.add, m.add, m.add, m.claim, m.claim, m.claim, m.finish, m.finish, m.finish, m.finish, m.finish,
				m.renew, m.cancel, m.requeue, m.sweep, m.advance, m.advance, m.toggle,
			}
			for range 500 {
				operations[random.IntN(len(operations))]()
				m.check()
			}
			m.drain()
			keys, err := s.Keys(t.Context(), "*")
			require.NoError(t, err)
			require.Equal(t, []string{"other"}, keys)
		})
	}
}

func (m *model) oneIn(n int) bool { return m.random.IntN(n) == 0 }

func (m *model) filter(match func(*modelJob) bool) []*modelJob {
	return slices.DeleteFunc(slices.Clone(m.jobs), func(j *modelJob) bool { return !match(j) })
}

func (m *model) find(match func(*modelJob) bool) *modelJob {
	if i := slices.IndexFunc(m.jobs, match); i >= 0 {
		return m.jobs[i]
	}
	return nil
}

// withUniqueID returns the job that has a unique ID and is in one of the states, or nil.
func (m *model) withUniqueID(uniqueID string, states ...string) *modelJob {
	return m.find(func(j *modelJob) bool {
		return uniqueID != "" && j.options.UniqueID == uniqueID && slices.Contains(states, j.state)
	})
}

func (m *model) leasedAs(name string) *modelJob {
	return m.find(func(j *modelJob) bool { return j.state == "running" && j.lease == name })
}

// freeUniqueID passes the unique ID of a job that ends to the job that is held for it.
func (m *model) freeUniqueID(j *modelJob) {
	if next := m.withUniqueID(j.options.UniqueID, "held"); next != nil && j.state != "dead" {
		next.state = "waiting"
	}
}

func (m *model) delete(jobs ...*modelJob) {
	for _, j := range jobs {
		m.freeUniqueID(j)
		m.jobs = m.filter(func(other *modelJob) bool { return other != j })
	}
}

func (m *model) send(r request) response {
	m.serial++
	r.prefix = "lease" + strconv.Itoa(m.serial) + "."
	reply, err := m.queue.untyped.send(m.t.Context(), r)
	require.NoError(m.t, err)
	return reply
}

func (m *model) add() {
	m.serial++
	j := &modelJob{value: m.serial, state: "waiting"}
	if m.oneIn(4) {
		j.options.Delay = 5 * time.Second
	}
	if m.oneIn(2) {
		j.options.UniqueID = "a+b c&%" + strconv.Itoa(m.random.IntN(3))
		j.options.Rerun = !m.oneIn(4)
	}
	if m.oneIn(4) {
		j.options.Limit = Limit{Key: strconv.Itoa(m.random.IntN(2)), Rate: 1, Per: modelInterval}
	}
	j.at = time.Now().Add(j.options.Delay)

	existing := m.withUniqueID(j.options.UniqueID, "held")
	if existing == nil {
		existing = m.withUniqueID(j.options.UniqueID, "waiting", "running")
	}
	if existing != nil && existing.state == "running" && j.options.Rerun {
		j.state = "held"
		existing = nil
	}
	id, err := m.queue.AddWith(m.t.Context(), j.value, j.options)
	switch {
	case existing != nil:
		require.ErrorIs(m.t, err, ErrDuplicate)
		require.Equal(m.t, existing.id, id)
	case m.full:
		require.ErrorIs(m.t, err, store.ErrNoMemory)
	default:
		require.NoError(m.t, err)
		j.id = id
		m.jobs = append(m.jobs, j)
	}
}

func (m *model) canStart(j *modelJob) bool {
	now := time.Now()
	return !m.paused && j.state == "waiting" && !j.at.After(now) && !m.nextStart[j.options.Limit.Key].After(now)
}

func (m *model) claim() {
	r := request{wanted: 1 + m.random.IntN(2), scan: !m.oneIn(4), repair: m.oneIn(2), limitedFirst: m.oneIn(2)}
	r.expiredBy = math.MaxInt64
	reply := m.send(r)
	if r.scan && m.find(m.canStart) != nil {
		require.NotEmpty(m.t, reply.claimed, "expected a job to start")
	}
	for _, l := range reply.claimed {
		j := m.find(func(j *modelJob) bool { return j.id == l.id })
		require.True(m.t, j != nil && m.canStart(j), "expected %+v not to start", j)
		require.Equal(m.t, j.options.UniqueID, l.uniqueID)
		j.state = "running"
		j.lease = l.name
		j.at = time.Now().Add(modelLease)
		if key := j.options.Limit.Key; key != "" {
			m.nextStart[key] = time.Now().Add(modelInterval)
		}
		m.leases = append(m.leases, l)
	}

	expired := m.filter(func(j *modelJob) bool {
		return r.scan && !m.paused && j.state == "running" && !j.at.After(time.Now())
	})
	require.Len(m.t, reply.expired, len(expired))
	for _, l := range reply.expired {
		j := m.find(func(j *modelJob) bool { return j.id == l.id })
		require.Contains(m.t, expired, j)
		res := m.queue.untyped.expired(l, true)
		res.delay = modelBackoff // instead of a random one
		m.send(request{results: []result{res}})
		m.fail(j, expiredError{}, false)
	}
}

func (m *model) postpone(j *modelJob, delay time.Duration) {
	j.state = "waiting"
	j.at = time.Now().Add(delay)
	if m.full {
		for _, other := range m.jobs {
			other.mayForget = true
		}
	}
}

func (m *model) fail(j *modelJob, err error, permanent bool) {
	j.failures++
	j.lastError = err.Error()
	j.mayForget = false
	if j.failures < modelAttempts && !permanent {
		m.postpone(j, modelBackoff)
		return
	}
	m.freeUniqueID(j)
	j.state = "dead"
	j.at = time.Now()
}

// finish ends an attempt, whose job may have been canceled or taken over.
func (m *model) finish() {
	if len(m.leases) == 0 {
		return
	}
	i := m.random.IntN(len(m.leases))
	l := m.leases[i]
	m.leases = slices.Delete(m.leases, i, i+1)
	j := m.leasedAs(l.name)
	if j == nil {
		j = new(modelJob) // the result must have no effect
	}

	q := &m.queue.untyped
	failed := errors.New("error " + strconv.Itoa(m.serial))
	var res result
	switch m.random.IntN(8) {
	case 0, 1:
		res = q.outcome(l, nil, nil)
		m.delete(j)
	case 2, 3:
		res = q.outcome(l, failed, nil)
		m.fail(j, failed, false)
	case 4:
		res = q.outcome(l, Permanent(failed), nil)
		m.fail(j, failed, true)
	case 5:
		res = q.outcome(l, Snooze(time.Second), nil)
		m.postpone(j, time.Second)
	case 6:
		res = q.outcome(l, failed, ErrShutdownTimeout)
		m.postpone(j, 0)
	case 7:
		res = q.outcome(l, store.ErrNoMemory, nil)
		res.delay = modelBackoff // instead of a random one
		j.lastError = store.ErrNoMemory.Error()
		m.postpone(j, modelBackoff)
	}
	for range 1 + m.random.IntN(2) { // a pool repeats a call whose reply was lost
		m.send(request{results: []result{res}, scan: m.oneIn(2)})
	}
}

func (m *model) renew() {
	if len(m.leases) == 0 {
		return
	}
	l := m.leases[m.random.IntN(len(m.leases))]
	reply := m.send(request{results: []result{{lease: l, action: actionRenew}}})
	j := m.leasedAs(l.name)
	require.Equal(m.t, j == nil, len(reply.lost) == 1)
	if j != nil {
		j.at = time.Now().Add(modelLease)
	}
}

func (m *model) cancel() {
	if len(m.jobs) == 0 {
		return
	}
	if m.oneIn(4) {
		want := m.filter(func(j *modelJob) bool { return j.state != "dead" && j.value%3 == 0 })
		n, err := m.queue.CancelAll(m.t.Context(), func(e Entry[int]) bool { return e.Value%3 == 0 })
		require.NoError(m.t, err)
		require.Len(m.t, want, n)
		m.delete(want...)
		return
	}
	target := m.jobs[m.random.IntN(len(m.jobs))]
	id := target.id
	if target.options.UniqueID != "" && m.oneIn(2) {
		id = target.options.UniqueID
	}
	want := m.filter(func(j *modelJob) bool { return j.state != "dead" && (j.id == id || j.options.UniqueID == id) })
	requireCancel(m.t, m.queue, id, len(want) > 0)
	m.delete(want...)
}

func (m *model) requeue() {
	if len(m.jobs) == 0 {
		return
	}
	j := m.jobs[m.random.IntN(len(m.jobs))]
	found, err := m.queue.Requeue(m.t.Context(), j.id)
	require.Equal(m.t, j.state == "dead", found)
	if found && m.withUniqueID(j.options.UniqueID, "waiting", "running") != nil {
		require.ErrorIs(m.t, err, ErrDuplicate)
		return
	}
	require.NoError(m.t, err)
	if found {
		j.failures = 0
		m.postpone(j, 0)
	}
}

func (m *model) sweep() {
	require.NoError(m.t, m.queue.untyped.expireDead(m.t.Context()))
	require.NoError(m.t, m.janitor.limitDead(m.t.Context(), &m.queue.untyped))
	dead := m.filter(func(j *modelJob) bool { return j.state == "dead" })
	slices.SortStableFunc(dead, func(a, b *modelJob) int { return a.at.Compare(b.at) })
	for i, j := range dead {
		if i < len(dead)-modelMaxDead || time.Since(j.at) >= modelDeadAge {
			m.delete(j)
		}
	}
	pass(time.Millisecond) // the order of failures within a millisecond is unspecified
}

func (m *model) advance() { pass(time.Duration(m.random.IntN(6)) * time.Second) }

func (m *model) toggle() { m.set(m.oneIn(8), m.oneIn(4)) }

func (m *model) set(paused, full bool) {
	m.paused = paused
	m.full = full
	m.store.SetMaxMemory(0, store.NoEviction)
	if full {
		m.store.SetMaxMemory(1, store.NoEviction)
	}
	if paused {
		require.NoError(m.t, m.queue.Pause(m.t.Context()))
	} else {
		require.NoError(m.t, m.queue.Resume(m.t.Context()))
	}
}

// drain runs the remaining jobs to their end, in a full store.
func (m *model) drain() {
	m.set(false, true)
	for step := 0; len(m.jobs) > 0; step++ {
		require.Less(m.t, step, 10_000, "expected all jobs to end")
		m.claim()
		m.finish()
		m.finish()
		m.sweep()
		m.advance()
	}
	pass(modelInterval)
	m.send(request{wanted: 1, scan: true})
}

// listedAs returns the states in which the job may be listed. 0 stands for the dead letters.
func (j *modelJob) listedAs() []State {
	later := j.at.After(time.Now())
	switch {
	case j.state == "dead":
		return []State{0}
	case j.state == "running" && later:
		return []State{Running}
	case j.state == "held" || later:
		return []State{Delayed}
	case j.state == "waiting" && j.options.Limit.Key != "": // it may have joined the others of its limit
		return []State{Ready, Delayed}
	}
	return []State{Ready}
}

func (m *model) check() {
	unseen := map[string]*modelJob{}
	fields := map[string]bool{} // that the key meta may have
	for _, j := range m.jobs {
		unseen[j.id] = j
		fields[j.id] = j.state != "dead"
		fields[j.id+" error"] = j.state != "dead"
		if j.state == "waiting" && j.options.Limit.Key != "" {
			encoded, _ := j.options.Limit.encode()
			limit, _, _ := strings.Cut(encoded, ",")
			fields[limit+" backlog"] = true
		}
	}
	counts := map[State]int64{}
	see := func(state State, job Job[int], failures int, lastError string) {
		j := unseen[job.ID]
		require.NotNil(m.t, j, "expected job %d to be listed once, and only until it ends", job.Value)
		delete(unseen, job.ID)
		counts[state]++
		if lastError == "" && j.mayForget {
			j.lastError = ""
		}
		require.Contains(m.t, j.listedAs(), state, "%+v", j)
		require.Equal(m.t, fmt.Sprintln(j.value, j.options.UniqueID, j.failures, j.lastError),
			fmt.Sprintln(job.Value, job.UniqueID, failures, lastError))
	}
	for _, state := range []State{Ready, Delayed, Running} {
		for _, e := range entries(m.t, m.queue, state) {
			see(state, e.Job, e.Attempt-1, e.LastError)
		}
	}
	for _, d := range deadLetters(m.t, m.queue) {
		see(0, d.Job, d.Attempt, d.LastError)
	}
	require.Empty(m.t, unseen, "expected no job to be lost")

	stats, err := m.queue.Stats(m.t.Context())
	require.NoError(m.t, err)
	require.Equal(m.t, Stats{counts[Ready], counts[Delayed], counts[Running], counts[0], stats.OldestAge, m.paused}, stats)

	stored, err := types.NewHash[string, string](m.store, m.queue.untyped.keys[metaKey]).Fields(m.t.Context())
	require.NoError(m.t, err)
	for _, field := range stored {
		require.True(m.t, fields[field], "expected the metadata %q to end with its job", field)
	}
}
