package backup

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
)

// This file makes a Writer the only writer of its backup.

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
