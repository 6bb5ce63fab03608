// Package cron parses the schedules of crontab(5) and finds their times.
package cron

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Spec is a parsed schedule.
type Spec struct {
	minutes, hours, days, months, weekdays set

	eitherDay  bool // both the day of the month and the day of the week are restricted, and one must match
	fixedHours bool // the hours do not begin with "*"
}

// A set has bit n if it contains n.
type set uint64

func (s set) has(n int) bool { return s>>n&1 == 1 }

type field struct {
	name      string
	low, high int
	names     string // of the values from low on
}

var fields = [...]field{
	{"minute", 0, 59, ""},
	{"hour", 0, 23, ""},
	{"day of the month", 1, 31, ""},
	{"month", 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec"},
	{"day of the week", 0, 7, "sun mon tue wed thu fri sat sun"},
}

var macros = map[string]string{
	"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
	"@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
}

// Parse parses five fields, or a macro such as @daily. It rejects a schedule that has no time.
func Parse(text string) (s Spec, err error) {
	words := strings.Fields(strings.ToLower(text))
	if len(words) == 1 && macros[words[0]] != "" {
		words = strings.Fields(macros[words[0]])
	}
	if len(words) != len(fields) {
		return s, fmt.Errorf("cron %.100q: want five fields (minute hour day month weekday), or a macro such as @daily", text)
	}
	for i, values := range []*set{&s.minutes, &s.hours, &s.days, &s.months, &s.weekdays} {
		if *values, err = fields[i].parse(words[i]); err != nil {
			return s, fmt.Errorf("cron %.100q: %s: %w", text, fields[i].name, err)
		}
	}
	s.weekdays |= s.weekdays >> 7 // 7 is also Sunday
	s.eitherDay = words[2][0] != '*' && words[4][0] != '*'
	s.fixedHours = words[1][0] != '*'
	// A date falls on each day of the week within 28 years.
	for day := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC); day.Year() < 2028; day = day.AddDate(0, 0, 1) {
		if s.hasDay(day) {
			return s, nil
		}
	}
	return s, fmt.Errorf("cron %.100q: no month has this day", text)
}

// parse parses a list of values and ranges, each with an optional step.
func (f field) parse(text string) (values set, err error) {
	for part := range strings.SplitSeq(text, ",") {
		span, stepText, hasStep := strings.Cut(part, "/")
		step := 1
		if hasStep {
			step, err = strconv.Atoi(stepText)
			if err != nil || step < 1 || step > f.high+1 {
				return 0, fmt.Errorf("the step %.20q is not a number from 1 to %d", stepText, f.high+1)
			}
		}
		first, last, err := f.parseRange(span, hasStep)
		if err != nil {
			return 0, err
		}
		for n := first; n <= last; n += step {
			values |= 1 << n
		}
	}
	return values, nil
}

// parseRange parses "*", "a-b" or "a". If open is set, "a" extends to the highest value.
func (f field) parseRange(text string, open bool) (first, last int, err error) {
	if text == "*" {
		return f.low, f.high, nil
	}
	from, to, isRange := strings.Cut(text, "-")
	first, err = f.parseValue(from)
	switch {
	case err != nil, !isRange && !open:
		return first, first, err
	case !isRange:
		return first, f.high, nil
	case to == "sun" && first > 0 && f.high == 7:
		return first, 7, nil
	}
	last, err = f.parseValue(to)
	if err == nil && last < first {
		err = errors.New("the range " + text + " ends before it begins")
	}
	return first, last, err
}

func (f field) parseValue(text string) (int, error) {
	if i := slices.Index(strings.Fields(f.names), text); i >= 0 {
		return f.low + i, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < f.low || n > f.high {
		return 0, fmt.Errorf("%.20q is not a value from %d to %d", text, f.low, f.high)
	}
	return n, nil
}

func (s Spec) hasDay(t time.Time) bool {
	_, month, date := t.Date()
	day := s.days.has(date)
	weekday := s.weekdays.has(int(t.Weekday()))
	if !s.months.has(int(month)) {
		return false
	}
	if s.eitherDay {
		return day || weekday
	}
	return day && weekday
}

func (s Spec) hasHour(t time.Time) bool { return s.hours.has(t.Hour()) && s.hasDay(t) }
func (s Spec) has(t time.Time) bool     { return s.minutes.has(t.Minute()) && s.hasHour(t) }

// Next returns the schedule's first time after t, in the location of t.
//
// A schedule with fixed hours is adjusted when the zone's offset changes. A time that is skipped moves to the moment
// of the change, and a time that is repeated counts only the first time.
func (s Spec) Next(t time.Time) time.Time {
	t = t.Truncate(time.Minute).Add(time.Minute)
	for !s.fires(t) {
		next := t.Add(time.Minute)
		if !s.hasHour(t) {
			next = t.Add(time.Duration(60-t.Minute()) * time.Minute)
		}
		if _, end := t.ZoneBounds(); end.After(t) && end.Before(next) {
			next = end.Add(time.Minute - 1).Truncate(time.Minute) // a zone may end within a minute
		}
		t = next
	}
	return t
}

// fires reports whether the minute t is a time of the schedule.
func (s Spec) fires(t time.Time) bool {
	start, _ := t.ZoneBounds()
	if !s.fixedHours || start.IsZero() {
		return s.has(t)
	}
	_, offset := t.Zone()
	_, previous := start.Add(-time.Second).Zone()
	shift := time.Duration(offset-previous) * time.Second
	if t.Sub(start) < time.Minute {
		for skipped := time.Duration(0); skipped < shift; skipped += time.Minute {
			if s.has(start.Add(skipped).In(time.FixedZone("", previous))) {
				return true
			}
		}
	}
	return t.Sub(start) >= -shift && s.has(t)
}
