package backup

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/residedb/reside/persist"
)

// This file finds and deletes the objects that have left the retention window.

// oldestNeeded returns the snapshot that a restore of the first moment in the retention window starts from.
func (w *Writer) oldestNeeded(ctx context.Context, head *Entry) Snapshot {
	now := w.source.Now()
	if head.Clock-now > time.Hour.Milliseconds() {
		w.log.Emit("backup clock", slog.LevelWarn, "backup has writes from the future: check the clock; until that time, "+
			"later moments can be opened only by position, and are not deleted", "time", time.UnixMilli(head.Clock).UTC())
	}

	// A clock that has jumped ahead would delete the whole window, so a long pause counts only from the next snapshot on.
	if now-head.Base.Clock > 2*w.snapshotPeriod().Milliseconds() {
		now = head.Base.Clock
	}
	start := now - w.opts.Retention.Milliseconds()
	if head.Oldest.Entry == head.Base.Entry {
		return head.Oldest
	}
	isLater := func(e *Entry) bool { return e.Clock > start }
	last, err := w.client.search(ctx, head.Oldest.Entry, head.Sequence, isLater, false)
	if err != nil || last.Base.Entry < head.Oldest.Entry {
		return head.Oldest // the next snapshot tries again
	}
	return last.Base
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
