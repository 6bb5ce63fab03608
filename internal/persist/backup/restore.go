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
	var head, claim Entry
	v := watch{deadline: time.Now().Add(w.opts.Timeout)}
	err := w.acquire(ctx, &v, func(*Entry) error { return nil }, func(e *Entry) (_ Entry, err error) {
		// The data is loaded first, so that a backup that cannot be restored stays as it is.
		head = *e
		claim, err = w.load(ctx, e, to)
		return claim, err
	})
	if err == nil && head.Sequence != 0 {
		err = to.Save(ctx)
	}
	if errors.As(err, new(*InUseError)) {
		return err
	}
	if err != nil {
		w.release(ctx, &head, &claim)
		return fmt.Errorf("the directory is empty, and cannot be restored from the backup: %w", err)
	}
	w.hasData = true
	w.logRestored(&head)
	return nil
}

// load loads the data of the chain that ends with head, which may be empty, and returns the claim to continue it with.
func (w *Writer) load(ctx context.Context, head *Entry, to Restorer) (Entry, error) {
	if head.Sequence != 0 && !head.hasBase() {
		return Entry{}, errNoSnapshot
	}
	var history string
	var err error
	if head.Sequence == 0 {
		history, err = to.Load(ctx, nil)
	} else {
		plan := Plan{client: w.client, Last: *head, Base: head.Base}
		err = plan.Load(ctx, func() (err error) {
			history, err = to.Load(ctx, &plan)
			return err
		})
		if err == nil {
			plan.LogCorruption(w.log)
			w.maintenance.isCorrupt = plan.corruption != nil
		}
	}
	if err != nil {
		return Entry{}, err
	}

	// The directory has lost the data of its other marks. The claim of an earlier attempt may still arrive.
	w.marker.marks = slices.DeleteFunc(w.marker.marks, func(k mark) bool {
		mayArrive := k.id == k.writer && k.sequence == head.Sequence+1 && k.position == head.Position
		return !k.covers(head) && !mayArrive
	})

	w.opened = head.Position
	claim := w.newClaim(head)
	claim.History = history
	if head.Sequence == 0 {
		// An empty store needs no snapshot, so its backup is complete from the start.
		claim.Clock = claim.Time
		claim.Base = Snapshot{Clock: claim.Time, Entry: claim.Sequence, From: claim.Sequence, Daily: claim.Sequence}
		claim.Oldest = claim.Base
	}
	return claim, nil
}

// release closes the backup after a failed restore, unless it was open before, so that the next attempt needs no
// takeover. claim follows head, and may not have been stored. The caller reports the failure.
func (w *Writer) release(ctx context.Context, head, claim *Entry) {
	wasOpen := head.Sequence != 0 && head.Kind != KindClose
	if wasOpen || claim.ID == "" {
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
