package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// This file finds and deletes the objects that have left the retention window.

// oldestNeeded returns the daily snapshot that a restore of the first moment in the retention window starts from. steady
// is the time since head that the monotonic clock confirms. If isFull is set, it trusts the store's clock for one day.
func (w *Writer) oldestNeeded(ctx context.Context, head *Entry, steady time.Duration, isFull bool) Snapshot {
	// An unreadable entry only ends the list, and the window will pass it.
	var dailies []Snapshot // newest first
	var times []int64
	for s := head.Base; s.Daily > head.Oldest.Entry; {
		e, err := w.client.header(ctx, s.Daily)
		if err != nil {
			break
		}
		dailies = append(dailies, e.Base)
		times = append(times, e.Time)
		before, _ := w.client.header(ctx, e.Sequence-1)
		s = before.Base
	}

	now := w.source.Now()
	retention := w.opts.Retention.Milliseconds()
	times = slices.Concat([]int64{now - steady.Milliseconds(), head.Time}, times, []int64{head.Oldest.Clock})
	oldest := head.Oldest
	for i, s := range dailies {
		taken := times[i+2]
		wasBehind := slices.ContainsFunc(times[i+3:], func(earlier int64) bool { return taken < earlier && earlier <= now })
		if wasBehind {
			continue
		}
		if minAge(now, times[:i+3], retention) >= retention {
			return s
		}
		if isFull && now-taken >= retention {
			oldest = s
		}
	}
	return oldest
}

// minAge returns a lower limit of the age of the last of times, given that the clock may have jumped. times has readings
// of that clock, newest first, and no jump follows the first.
func minAge(now int64, times []int64, retention int64) int64 {
	start := times[len(times)-1]

	// A jump ahead looks like a pause. So the longest pause does not count, and one that spans the whole window
	// counts as a seventh of it. Readings that are out of order are ignored.
	var sum, longest int64
	later := times[0]
	for _, t := range times[1:] {
		if t < start || t > later {
			continue
		}
		pause := later - t
		if pause > retention+2*min(retention, maxSnapshotAge.Milliseconds()) {
			pause = retention / 7
		}
		sum += pause
		longest = max(longest, pause)
		later = t
	}
	return now - max(times[0], start) + sum - longest
}

func newer(a, b Snapshot) Snapshot {
	if b.Entry > a.Entry {
		return b
	}
	return a
}

// thin deletes the snapshot before the base of head if it is interim. The base stays, in case the next one is corrupt.
func (w *Writer) thin(ctx context.Context, head *Entry) {
	before, err := w.client.header(ctx, head.Base.Entry-1)
	if err == nil && before.Base.Interim {
		_ = w.client.delete(ctx, before.Base.Name) // otherwise it leaves the window later
	}
}

// makeRoom is called after a failure. If the bucket is full, it deletes the objects that have left the retention window,
// and reports whether there were any. An entry normally announces that first, but there is no room for one. Not every
// bucket says that it is full, so a lasting failure to create objects counts too.
func (w *Writer) makeRoom(ctx context.Context, err error, isLasting bool) bool {
	m := &w.maintenance
	head := w.head
	var failed *requestError
	isRefused := errors.As(err, &failed) && failed.op == opCreate
	isFull := vfs.IsFull(err)
	seemsFull := isRefused && (isFull || isLasting)
	if !seemsFull || !head.hasBase() {
		return false
	}

	pruned := max(head.Pruned, m.pruned.Load())
	head.Oldest = newer(head.Oldest, m.oldest)
	if pruned >= head.Oldest.From {
		head.Oldest = w.oldestNeeded(ctx, &head, time.Since(w.headSeen), isFull)
	}
	if pruned >= head.Oldest.From {
		return false
	}
	m.oldest = head.Oldest
	return w.prune(ctx, &head) == nil
}

// prune deletes the snapshots and entries before head.Oldest, except for claims.
func (w *Writer) prune(ctx context.Context, head *Entry) error {
	// This includes snapshots whose entry was never written.
	snapshots, err := w.client.list(ctx, snapshotPrefix, "", parseSnapshotName)
	if err != nil {
		return err
	}
	oldest, _ := parseSnapshotName(head.Oldest.Name)
	for _, name := range snapshots {
		if sequence, _ := parseSnapshotName(name); sequence >= oldest {
			break
		}
		if err := w.client.delete(ctx, name); err != nil {
			return err
		}
	}

	first := max(head.Pruned, w.maintenance.pruned.Load())
	claims, err := w.claimsSince(ctx, first, head.Oldest.Claim)
	if err != nil {
		return err
	}
	for first < head.Oldest.From {
		end := min(first+parallelRequests, head.Oldest.From)
		errs := make([]error, end-first)
		var deletions sync.WaitGroup
		for i := range errs {
			if sequence := first + int64(i); !claims[sequence] {
				deletions.Go(func() { errs[i] = w.client.delete(ctx, entryName(sequence)) })
			}
		}
		deletions.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
		first = end
		w.maintenance.pruned.Store(first)
	}
	return nil
}

// claimsSince returns the sequence numbers of the claims from first up to the claim last.
func (w *Writer) claimsSince(ctx context.Context, first, last int64) (map[int64]bool, error) {
	claims := map[int64]bool{}
	for last >= first {
		claims[last] = true
		e, err := w.client.header(ctx, last)
		if errors.Is(err, persist.ErrCorrupt) {
			break // the earlier claims cannot be found, and waiting for them would retain everything for ever
		}
		if err != nil {
			return nil, err
		}
		last = e.Claim
	}
	return claims, nil
}
