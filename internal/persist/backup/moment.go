package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/residedb/reside/persist"
)

// This file finds the entries around a Point.

// A period is a run of entries whose clocks do not decrease. A new one begins where the store's clock was set back.
type period struct {
	first, last int64 // sequence numbers
	from, to    int64 // their clocks
	position    int64 // after the last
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
		p := period{max(cmp.Or(e.Period, e.lastClaim()), oldest.Entry), e.Sequence, oldest.Clock, e.Clock, e.Position}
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

	var positions []int64 // of all periods that include t
	var setbacks []int64  // the positions after which the clock was set back to before t
	matches := 0
	isCertain := true
	for i, p := range slices.Backward(periods) {
		switch {
		case p.from <= t && t < p.to:
			before, after, err := r.boundary(ctx, p.first, p.last, Point{Time: t})
			if err != nil {
				return last, next, err
			}
			positions = append(positions, before.Position)

			// A hole of minutes or hours may as well be a pause between writes, so only a long jump rules a period out.
			jump := jumpIn(before.Clock, after.Clock, periods, i)
			if before.Sequence != 0 && jump >= maxSnapshotAge.Milliseconds() {
				continue
			}
			last, next = before, after
			matches++
			isCertain = before.Sequence == 0 || jump == 0
		case i == 0 && t >= p.to:
			// If another period includes t, the newest one may be behind. The reader's own clock decides.
			now := time.Now().UnixMilli() + clockTolerance
			wasAhead := t <= now && !slices.ContainsFunc(periods, func(q period) bool { return t < q.to && q.to <= now })
			isCertain = len(positions) == 0 || wasAhead
			positions = append(positions, r.Head.Position)
			last, next = r.Head, Entry{}
			matches++
		case t >= p.to && periods[i-1].from < p.to:
			setbacks = append(setbacks, p.position)
		}
	}
	switch {
	case len(positions) == 0:
		next, err = r.client.header(ctx, r.Head.Oldest.Entry)
	case matches != 1 || !isCertain:
		err = fmt.Errorf("%w: the store's clock was wrong around %s, and has been set back; select the moment by a "+
			"position instead, near one of %v", persist.ErrGap, formatTime(t), append(setbacks, positions...))
	}
	return last, next, err
}

// jumpIn returns the length of the longest jump of the clock that may lie between from and to, where periods[i] has no
// entry. A clock that was wrong for a while leaves such a hole, and an overlap of two periods that is at most as long.
func jumpIn(from, to int64, periods []period, i int) (longest int64) {
	for j := range periods {
		start := periods[min(i, j)].from
		end := periods[max(i, j)].to
		touches := j != i && from <= end && start <= to
		if touches && end-start <= to-from {
			longest = max(longest, end-start)
		}
	}
	return longest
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
