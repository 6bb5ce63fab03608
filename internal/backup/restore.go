package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"
)

// This file lets an empty directory continue a backup.

const (
	// A backup is taken over when it has not changed for watchedIntervals of its intervals, or for maxWatch.
	watchedIntervals = 3
	maxWatch         = time.Minute
	// pollInterval is the time between checks of a backup that another store may be writing.
	pollInterval = 500 * time.Millisecond
)

// A Restorer fills an empty directory from a backup.
type Restorer interface {
	// Load reads the data of plan into memory, in place of any earlier data. plan is nil for a new backup. Load returns
	// the history ID under which the data will continue.
	Load(ctx context.Context, plan *Plan) (history string, err error)
	// Save writes the loaded data to the directory, atomically.
	Save(ctx context.Context) error
}

// Restore claims the backup for a directory that has no data, and fills that directory. It fails if the bucket cannot
// be reached, and returns an *InUseError if another store may be writing to it.
func (w *Writer) Restore(ctx context.Context, to Restorer) error {
	deadline := time.Now().Add(w.opts.Timeout)
	var head Entry
	for range maxMarks {
		var err error
		if head, err = w.awaitRelease(ctx, head, deadline); err != nil {
			return err
		}

		// The data is loaded first, so that a backup that cannot be restored stays as it is.
		claim, err := w.load(ctx, &head, to)
		if err != nil {
			return err
		}
		err = w.claim(ctx, &head, claim)
		if errors.Is(err, errOvertaken) {
			continue
		}
		if err == nil && head.Sequence != 0 {
			err = to.Save(ctx)
		}
		if err != nil {
			w.release(ctx, &head, &claim)
			return err
		}
		w.logRestored(&head)
		return nil
	}
	return errStaleListing
}

// load loads the data of the chain that ends with head, which may be empty, and returns the claim to continue it with.
func (w *Writer) load(ctx context.Context, head *Entry, to Restorer) (Entry, error) {
	var plan *Plan
	if head.Sequence != 0 {
		if !head.hasBase() {
			return Entry{}, errNoSnapshot
		}
		plan = &Plan{client: w.client, Last: *head}
	}
	history, err := to.Load(ctx, plan)
	if err != nil {
		return Entry{}, fmt.Errorf("cannot restore from the backup: %w", err)
	}

	// The directory has lost the data of its other marks. The claim of an earlier attempt may still arrive.
	w.marker = slices.DeleteFunc(w.marker, func(k mark) bool {
		mayArrive := k.id == k.writer && k.sequence == head.Sequence+1 && k.position == head.Position
		return !k.covers(head) && !mayArrive
	})

	claim := w.newClaim(head)
	claim.History = history
	if plan == nil {
		// An empty store needs no snapshot, so its backup is complete from the start.
		claim.Clock = claim.Time
		claim.Base = Snapshot{Clock: claim.Time, Entry: claim.Sequence, From: claim.Sequence}
		claim.Oldest = claim.Base
	}
	return claim, nil
}

// release closes the backup after a failed restore, unless it was open before, so that the next attempt needs no
// takeover. claim follows head, and may not have been stored. The caller reports the failure.
func (w *Writer) release(ctx context.Context, head, claim *Entry) {
	if head.Sequence != 0 && head.Kind != KindClose {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	if stored, err := w.client.header(ctx, claim.Sequence); err == nil && stored.ID == claim.ID {
		_, _ = w.create(ctx, newUpload(claim.next(KindClose, w.source.Now()), nil))
	}
}

// logRestored logs that the directory has received the data of the chain that ends with head, which may be empty.
func (w *Writer) logRestored(head *Entry) {
	if head.Sequence == 0 {
		// A caller that sets TakeOver may be expecting data, and have mistyped the bucket.
		level := slog.LevelInfo
		if w.opts.TakeOver {
			level = slog.LevelWarn
		}
		w.logNew(level, "new backup: the bucket was empty, so the store starts without data")
		return
	}

	asOf := time.UnixMilli(head.Clock).UTC()
	if head.Kind == KindClose {
		w.log.Emit("backup restore", slog.LevelInfo, "restored from the backup", "position", head.Position, "as_of", asOf)
		return
	}
	w.log.Emit("backup restore", slog.LevelWarn, "restored from a backup that was not closed: later writes may be lost",
		"position", head.Position, "as_of", asOf)
}

// awaitRelease returns the last entry of the backup once an empty directory may continue it. It gives up at deadline,
// unless it is watching a backup that w may take over. seen is the result of the previous call, or the zero Entry.
func (w *Writer) awaitRelease(ctx context.Context, seen Entry, deadline time.Time) (Entry, error) {
	seenAt := time.Now()
	active := false
	for {
		head, err := w.client.head(ctx)
		if err != nil {
			return Entry{}, fmt.Errorf("the directory is empty, and the backup cannot be read: %w", err)
		}

		// The marker covers the head if this directory's last restore was interrupted.
		if head.Sequence == 0 || head.Kind == KindClose || w.marker.covers(&head) {
			return head, nil
		}
		changed := head.ID != seen.ID
		if changed {
			active = seen.ID != ""
			seen = head
			seenAt = time.Now()
		}

		quiet := time.Since(seenAt)
		looksLost := quiet.Milliseconds()/watchedIntervals >= head.Interval || quiet >= maxWatch
		if w.opts.TakeOver && looksLost {
			return head, nil
		}

		// A writer that was active may have died since, so watching goes on until the next change.
		justWritten := active && changed
		mayTakeOver := w.opts.TakeOver && !justWritten
		if !mayTakeOver && !time.Now().Before(deadline) {
			return Entry{}, &InUseError{Written: time.UnixMilli(head.Time), Active: active}
		}

		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return Entry{}, fmt.Errorf("%w: %w", ctx.Err(), &InUseError{Written: time.UnixMilli(head.Time), Active: active})
		}
	}
}
