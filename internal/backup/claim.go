package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"time"
)

// This file makes a Writer the only writer of its backup.

const (
	// A backup is taken over when it has not changed for watchedIntervals of its intervals, or for maxWatch.
	watchedIntervals = 3
	maxWatch         = time.Minute
	// pollInterval is the time between checks of a backup that another store may be writing.
	pollInterval = 500 * time.Millisecond
)

// errOvertaken means that another entry has been appended in the place of a claim, or after it.
var errOvertaken = errors.New("backup: internal signal: look at the backup again, because it has changed")

// Connect claims the backup for a directory whose data ends at position. It returns ErrConflict if the backup has been
// continued from another directory. If the bucket cannot be reached, Connect returns nil, and Start goes on trying.
func (w *Writer) Connect(ctx context.Context, position int64) error {
	// Reconcile may have changed the marker since NewWriter.
	marks, err := readMarker(w.dir)
	if err != nil {
		return err
	}
	w.marker = marks
	w.opened = position

	limited, cancel := context.WithTimeoutCause(ctx, connectTimeout, errTimeout)
	defer cancel()
	err = w.resume(limited)
	switch {
	case err == nil, errors.Is(err, ErrConflict), errors.Is(err, errOverwrites):
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	}
	w.progress.setUploadErr(err)
	w.log.Emit("backup open", slog.LevelError, "cannot reach the backup: the store opens, and keeps trying", "error", err)
	return nil
}

// resume claims the backup if it is new, or if its last entry comes from w's directory.
func (w *Writer) resume(ctx context.Context) error {
	for range maxMarks {
		// Snapshots without entries are useless, so they need not keep the directory from starting a new backup.
		head, err := w.client.head(ctx)
		if err != nil && !errors.Is(err, errNoEntries) {
			return err
		}
		isNew := head.Sequence == 0
		if !isNew && !w.marker.covers(&head) {
			return mismatch(&head, w.opened)
		}

		// A retry repeats its claim, so that a long failure fills neither the bucket nor the marker with claims.
		isRetry := w.nextClaim.ID != ""
		switch {
		case isRetry && w.nextClaim.ID == head.ID:
			err = w.checkClaim(ctx, newUpload(head, nil))
		case isRetry && w.nextClaim.Previous == head.ID:
			err = w.claim(ctx, &head, w.nextClaim)
		default:
			w.nextClaim = w.newClaim(&head)
			err = w.claim(ctx, &head, w.nextClaim)
		}
		if errors.Is(err, errOvertaken) {
			continue // an earlier attempt of this directory may have arrived late
		}
		if err != nil {
			return err
		}

		w.nextClaim = Entry{}
		isNew = w.head.Sequence == 1
		hadBackup := slices.ContainsFunc(w.marker, func(k mark) bool { return k.history != noHistory })
		if isNew && hadBackup {
			w.logNew(slog.LevelWarn, "new backup: the bucket was empty, although this directory had a backup")
		} else if isNew {
			w.logNew(slog.LevelInfo, "new backup: the bucket was empty")
		}
		return nil
	}
	return errStaleListing
}

func (w *Writer) logNew(level slog.Level, message string) { w.log.Emit("backup new", level, message) }

// A Restorer fills an empty directory from a backup.
type Restorer interface {
	// Load reads the data of plan into memory, in place of any earlier data. plan is nil for a new backup. Load returns
	// the history ID under which the data will continue.
	Load(ctx context.Context, plan *Plan) (history string, err error)
	// Save writes the loaded data to the directory, atomically.
	Save(ctx context.Context) error
}

// Restore claims the backup for a directory that has no data, and has to restore it. It fails if the bucket cannot be
// reached, and returns an *InUseError if another store may be writing to it.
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
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), CloseTimeout)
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

// newClaim returns a claim that follows head.
func (w *Writer) newClaim(head *Entry) Entry {
	e := head.next(KindClaim, w.source.Now())
	e.Databases = w.source.Databases()
	e.Interval = max(w.opts.Interval.Milliseconds(), 1)
	e.Pruned = max(e.Pruned, 1)
	return e
}

// claim appends the claim e to the chain that ends with head, and makes w its writer.
func (w *Writer) claim(ctx context.Context, head *Entry, e Entry) error {
	u, err := w.prepare(head, e, nil)
	if err != nil {
		return err
	}
	stored, err := w.create(ctx, u)
	if err != nil {
		return err
	}
	if stored.ID != e.ID {
		return errOvertaken
	}
	return w.checkClaim(ctx, u)
}

// checkClaim makes w the writer of the backup if the stored claim u excludes all other writers.
func (w *Writer) checkClaim(ctx context.Context, u *upload) error {
	// Some servers ignore the condition of a write.
	err := w.client.create(ctx, u.Name(), u, u.size())
	if err == nil {
		return errOverwrites
	}
	if !errors.Is(err, fs.ErrExist) {
		return err
	}

	// The previous writer may have appended entries meanwhile, and even deleted them, so that the name was free again.
	last, err := w.client.head(ctx)
	if err != nil {
		return err
	}
	if last.ID != u.ID {
		return errOvertaken
	}
	w.claimed = true
	w.setHead(u.Entry)
	return nil
}
