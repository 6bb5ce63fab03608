package queue

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A scheduleState is the stored state of a schedule. Times are in Unix milliseconds.
//
// During a deployment, processes run one schedule with different specifications. They share the time last, and the
// process that started most recently defines the current specification.
type scheduleState struct {
	exists bool

	// The field "repeat:<name>".
	last     int64  // no time up to this one needs another job
	lastSpec string // of the process that has set last

	// The field "schedule:<name>".
	reset int64 // the latest value of last that was set without a job
	since int64 // when spec became the current specification
	next  int64 // the next time of spec; obsolete unless it is after last
	spec  string
}

// parseScheduleState parses the two fields of a schedule, either of which may be missing.
func parseScheduleState(last, current string) (s scheduleState) {
	s.lastSpec, s.exists = cutTimes(last, &s.last)
	spec, ok := cutTimes(current, &s.reset, &s.since, &s.next)
	if !ok {
		return scheduleState{exists: s.exists, last: s.last, lastSpec: s.lastSpec, spec: s.lastSpec}
	}
	s.spec = spec
	return s
}

// cutTimes parses the numbers at the start of text, each of which is followed by a space.
func cutTimes(text string, times ...*int64) (rest string, ok bool) {
	for _, t := range times {
		number, after, found := strings.Cut(text, " ")
		ms, err := strconv.ParseInt(number, 10, 54)
		if !found || err != nil {
			return "", false
		}
		*t = ms
		text = after
	}
	return text, true
}

// fields is the inverse of parseScheduleState.
func (s scheduleState) fields() (last, current string) {
	return fmt.Sprintf("%d %s", s.last, s.lastSpec), fmt.Sprintf("%d %d %d %s", s.reset, s.since, s.next, s.spec)
}

// due returns the first time of the current specification that has no job yet, or the zero time if it is unknown.
func (s scheduleState) due() time.Time {
	if s.next > s.last {
		return time.UnixMilli(s.next)
	}
	every, zone, cron := splitSpec(s.spec)
	schedule := Schedule{Every: every, Cron: cron}
	if zone != "UTC" {
		location, err := time.LoadLocation(zone)
		if err != nil || zone == "" { // a fixed zone
			return time.Time{}
		}
		schedule.Location = location
	}
	next, err := schedule.times()
	if err != nil {
		return time.Time{}
	}
	return next(time.UnixMilli(max(s.last, s.since)))
}

// spec returns the stored form of the schedule's times.
func (s Schedule) spec() string { return fmt.Sprint(s.Every, " ", s.Location, " ", s.Cron) }

// splitSpec returns the parts of a result of Schedule.spec.
func splitSpec(spec string) (every time.Duration, zone, cron string) {
	interval, rest, _ := strings.Cut(spec, " ")
	every, _ = time.ParseDuration(interval)
	zone, cron, _ = strings.Cut(rest, " ")
	return every, zone, cron
}

// describeSpec returns a result of Schedule.spec in readable form.
func describeSpec(spec string) string {
	every, zone, cron := splitSpec(spec)
	if every != 0 {
		return "every " + every.String()
	}
	return strings.TrimSpace(cron + " " + zone)
}

// A ScheduleStatus describes a schedule that [Queue.Repeat] has started, in any process.
type ScheduleStatus struct {
	Name string    // see Schedule
	Spec string    // for display, such as "every 5m0s" or "0 3 * * * Europe/Berlin"
	Last time.Time // when it last added or skipped a job; zero if it has not
	Next time.Time // when it is due; in the past if no process runs it, and zero if unknown
}

// Schedules returns the queue's schedules, sorted by name. They include those that no process runs any longer.
func (q *Queue[T]) Schedules(ctx context.Context) ([]ScheduleStatus, error) {
	return q.untyped.schedules(ctx)
}

func (q *queue) schedules(ctx context.Context) ([]ScheduleStatus, error) {
	if err := q.checkData(ctx, q.store); err != nil {
		return nil, q.wrap("list schedules", err)
	}
	rows, err := schedulesScript.runRepeatable(ctx, q.store, q.keys)
	if err != nil {
		return nil, q.wrap("list schedules", err)
	}
	var all []ScheduleStatus
	for _, r := range rows {
		s := parseScheduleState(r.text("last"), r.text("current"))
		status := ScheduleStatus{Name: r.text("name"), Spec: describeSpec(s.spec), Next: s.due()}
		if s.last != s.reset {
			status.Last = time.UnixMilli(s.last)
		}
		all = append(all, status)
	}
	slices.SortFunc(all, func(a, b ScheduleStatus) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}
