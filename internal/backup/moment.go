package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/persist"
)

// This file finds the entries around a Point.

// A period is a run of entries whose clocks do not decrease. A new one begins where the store's clock was set back.
type period struct {
	first, last int64 // sequence numbers
	from, to    int64 // their clocks
}

// periods returns the periods of the retention window, newest first.
func (r *Reader) periods(ctx context.Context) ([]period, error) {
	oldest := r.Head.Oldest
	var all []period
	if r.Head.Time < r.Head.Clock-time.Minute.Milliseconds() {
		// No record shows yet that the clock has been set back.
		all = append(all, period{from: r.Head.Time, to: r.Head.Time})
	}
	for e := r.Head; ; {
		// A writer that knows no periods never lets its clock decrease.
		p := period{max(cmp.Or(e.Period, e.lastClaim()), oldest.Entry), e.Sequence, oldest.Clock, e.Clock}
		if p.first == oldest.Entry {
			return append(all, p), nil
		}
		first, err := r.client.header(ctx, p.first)
		if err != nil {
			return nil, err
		}
		p.from = first.Clock
		all = append(all, p)
		if e, err = r.client.header(ctx, p.first-1); err != nil {
			return nil, err
		}
	}
}

// findTime is like boundary for the time t, which several periods may include. next is zero if last is the head.
func (r *Reader) findTime(ctx context.Context, t int64) (last, next Entry, err error) {
	periods, err := r.periods(ctx)
	if err != nil {
		return last, next, err
	}

	var candidates []int64 // positions
	reliable := 0
	for i, p := range periods {
		if p.from <= t && t < p.to {
			before, after, err := r.boundary(ctx, p.first, p.last, Point{Time: t})
			if err != nil {
				return last, next, err
			}
			candidates = append(candidates, before.Position)
			if before.Sequence == 0 || !isJump(before.Clock, after.Clock, periods, i) {
				last, next = before, after
				reliable++
			}
		} else if i == 0 && t >= p.to {
			candidates = append(candidates, r.Head.Position)
			last = r.Head
			reliable++
		}
	}
	switch {
	case len(candidates) == 0:
		next, err = r.client.header(ctx, r.Head.Oldest.Entry)
	case reliable != 1:
		err = fmt.Errorf("%w: the store's clock was wrong around %s, and has been set back; select the moment by a "+
			"position instead, near one of %v", persist.ErrGap, formatTime(t), candidates)
	}
	return last, next, err
}

// isJump reports whether the time from from to to, in which periods[i] has no entry, may be a jump of the clock and not
// time that has passed. A clock that was wrong for a while leaves such a hole, and an overlap of two periods that is at
// most as long.
func isJump(from, to int64, periods []period, i int) bool {
	for j := range periods {
		start := periods[min(i, j)].from
		end := periods[max(i, j)].to
		overlaps := j != i && start < end
		if overlaps && from <= end && start <= to && to-from >= end-start {
			return true
		}
	}
	return false
}

// boundary returns the last entry from first to end whose data p includes, or the zero Entry if there is none, and the
// entry after it. That one is not read if last has the position of p.
func (r *Reader) boundary(ctx context.Context, first, end int64, p Point) (last, next Entry, err error) {
	isLater := func(e *Entry) bool { return p.precedes(e.Position, e.Clock) }

	// Corruption after the point must not prevent its recovery, and neither must corruption long before it. Only the
	// first search is sure to end at an unreadable entry, so its error is the one to report.
	var firstErr error
	for _, unreadableIsLater := range []bool{true, false} {
		last, err = r.client.search(ctx, first, end, isLater, unreadableIsLater)
		isExact := p.Position != 0 && p.Position == last.Position
		if err != nil || isExact {
			return last, Entry{}, err
		}
		next, err = r.client.header(ctx, max(last.Sequence+1, first))
		if err == nil && isLater(&next) {
			return last, next, nil
		}
		if err != nil && !errors.Is(err, persist.ErrCorrupt) {
			return last, next, err
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return last, next, cmp.Or(firstErr, errStaleListing)
}
