package queue

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
)

// maxClockSkew is how far a schedule's last time may be in the future, as after a failover. Up to that, waiting is
// better than repeating a job.
const maxClockSkew = time.Minute

// A repeater is the state of one call of Repeat.
type repeater struct {
	name, spec string
	next       func(time.Time) time.Time
	job        newJob

	started bool  // spec has been the schedule's current specification
	since   int64 // from when, in Unix milliseconds
}

// A step is a change of a schedule's state.
type step struct {
	state     scheduleState
	scheduled time.Time // the time to add a job for, or zero
	warning   string    // the message to log, or ""
	details   []any     // its attributes
	routine   bool      // a deployment or a restart causes the warning, so it needs no action
}

// addIfDue adds a copy of r.job if the schedule is due, and returns the time until it is due next. Processes compete
// for each step with a compare-and-swap.
func (q *queue) addIfDue(ctx context.Context, r *repeater) (time.Duration, error) {
	if err := q.checkAdd(ctx, q.store); err != nil {
		return 0, err
	}
	var proposed step
	args := []any{r.name}
	for {
		reply, err := onlyRow(repeatScript.run(ctx, q.store, q.keys, args...))
		if err != nil {
			return 0, err
		}
		if reply.flag("updated") && proposed.warning != "" {
			level := asynclog.WarnIf(!proposed.routine)
			q.logKind(r.name, level, proposed.warning, append([]any{"schedule", r.name}, proposed.details...)...)
		}
		if reply.flag("duplicate") {
			q.logKind(r.name, asynclog.Routine, "periodic job skipped: the previous one has not finished", "schedule", r.name)
		}

		now := time.UnixMilli(reply.number("now"))
		var wait time.Duration
		proposed, wait = r.plan(parseScheduleState(reply.text("last"), reply.text("current")), now)
		if wait > 0 {
			return wait, nil
		}
		last, current := proposed.state.fields()
		args = []any{r.name, reply.text("last"), reply.text("current"), last, current}
		if !proposed.scheduled.IsZero() {
			job := r.job
			job.id = newID(now)
			m := parseMetadata(job.metadata)
			m.scheduled = proposed.scheduled.UnixMilli()
			job.metadata = m.encode()
			args = job.appendArgs(args)
		}
	}
}

// plan returns the schedule's next step, or the positive time until there is one.
func (r *repeater) plan(s scheduleState, now time.Time) (_ step, wait time.Duration) {
	if !s.exists {
		st := step{state: r.initialState(now)}
		if r.started {
			st.warning = "schedule restarted: its state was deleted"
		}
		return st, 0
	}
	if latest := time.UnixMilli(max(s.last, s.since)); latest.Sub(now) > maxClockSkew {
		return step{
			state:   r.initialState(now),
			warning: "schedule restarted: the store's clock was set back",
			details: []any{"from", latest, "to", now},
		}, 0
	}
	if s.spec == r.spec {
		r.started = true
		r.since = s.since
	}
	if !r.started {
		return r.replace(s, now), 0
	}

	r.since = min(r.since, now.UnixMilli()) // another process may have noticed that the clock was set back
	due := r.next(time.UnixMilli(max(s.last, r.since)))
	if due.After(now) {
		return step{}, due.Sub(now)
	}
	s.last = now.UnixMilli()
	s.lastSpec = r.spec
	if s.spec == r.spec {
		s.next = r.next(now).UnixMilli()
	}
	st := step{state: s, scheduled: r.latestTime(due, now)}
	if st.scheduled.After(due) || now.Sub(due) > time.Minute {
		st.warning = "schedule is late: one job is added for its missed times"
		st.routine = true
		st.details = []any{"first", due, "last", st.scheduled}
	}
	return st, 0
}

// initialState returns the state of a schedule that starts now.
func (r *repeater) initialState(now time.Time) scheduleState {
	ms := now.UnixMilli()
	return scheduleState{last: ms, lastSpec: r.spec, reset: ms, since: ms, next: r.next(now).UnixMilli(), spec: r.spec}
}

// replace returns the step that makes r.spec the current specification.
func (r *repeater) replace(s scheduleState, now time.Time) step {
	oldDue := s.due()
	newDue := r.next(now)
	st := step{
		warning: "schedule changed",
		routine: true,
		details: []any{"old", describeSpec(s.spec), "old_due", oldDue, "new", describeSpec(r.spec), "new_due", newDue},
	}
	// Unless a job is added, last stays, so that a process with the old specification misses no time either.
	if !oldDue.IsZero() && !oldDue.After(now) {
		st.scheduled = oldDue
		s.last = now.UnixMilli()
		s.lastSpec = r.spec
	}
	s.spec = r.spec
	s.since = now.UnixMilli()
	s.next = newDue.UnixMilli()
	st.state = s
	return st
}

// latestTime returns the schedule's last time up to now, given one such time. Millions of times may have passed, so it
// uses a binary search.
func (r *repeater) latestTime(known, now time.Time) time.Time {
	upper := now // no time is in (upper, now]
	for upper.After(known) && !r.next(known).After(now) {
		middle := known.Add(upper.Sub(known) / 2)
		if t := r.next(middle); t.After(now) {
			upper = middle
		} else {
			known = t
		}
	}
	return known
}
