package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/residedb/reside/persist"
)

// This file makes a Writer the only writer of its backup.

// errOvertaken means that another entry has been appended in the place of a claim, or after it.
var errOvertaken = errors.New("backup: internal signal: look at the backup again, because it has changed")

// Connect claims the backup for a directory whose data ends at position. It returns ErrConflict if the backup has been
// continued from another directory, or may be in use. If the bucket cannot be reached and the directory was its last
// writer, Connect returns nil, and Start goes on trying.
func (w *Writer) Connect(ctx context.Context, position int64) error {
	// Reconcile may have changed the marker since NewWriter.
	m, err := readMarker(w.dir)
	if err != nil {
		return err
	}
	w.marker = m
	w.opened = position
	w.hasData = true

	limited, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(connectTimeout, func() { cancel(errTimeout) })
	defer timer.Stop()

	// Only a directory that has no sign of another writer may give up, and open without a claim.
	isOwner := m.isOwner()
	v := watch{deadline: time.Now().Add(w.opts.Timeout)}
	v.onPoll = func() {
		_, isCovered := w.marker.find(&v.head)
		isOwner = isOwner && (isCovered || v.head.Sequence == 0)
		timer.Stop()
		if isOwner {
			timer.Reset(connectTimeout)
		}
	}
	v.onPoll()
	err = w.resume(limited, &v)
	switch {
	case errors.Is(err, ErrConflict):
		w.markDisplaced()
		return err
	case err == nil, errors.Is(err, errOverwrites):
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	case m.displaced:
		return fmt.Errorf("%w when this one last looked, and cannot be checked now: %w", ErrConflict, err)
	case !isOwner:
		return fmt.Errorf("the directory may be a copy, or another store has opened its backup, so it must reach that: %w", err)
	}
	w.progress.setUploadErr(err)
	w.log.Emit("backup open", slog.LevelError, "cannot reach the backup: the store opens, and keeps trying", "error", err)
	return nil
}

// markDisplaced records a conflict in the directory, so that it does not open while the bucket is unreachable.
func (w *Writer) markDisplaced() {
	if w.marker.displaced {
		return
	}
	w.marker.displaced = true
	if err := w.marker.write(w.dir); err != nil {
		w.log.Emit("backup marker", slog.LevelError, "cannot record the conflict in the directory", "error", err)
	}
}

// lastCovered returns the last entry up to head whose data the directory has. It returns ErrConflict unless all later
// entries are those of visitors, which have changed nothing.
func (w *Writer) lastCovered(ctx context.Context, head *Entry) (Entry, error) {
	for e := *head; ; {
		if _, isCovered := w.marker.find(&e); isCovered {
			return e, nil
		}
		claim, err := w.client.header(ctx, e.lastClaim())
		isVisit := claim.hasBase() && claim.Position == e.Position && claim.History == e.History
		if isVisit && claim.Sequence == 1 {
			return claim, nil // the backup has never had any data
		}
		if isVisit {
			e, err = w.client.header(ctx, claim.Sequence-1)
		}
		if err != nil && !errors.Is(err, persist.ErrCorrupt) {
			return Entry{}, err
		}
		if err != nil || !isVisit {
			return Entry{}, mismatch(head, w.opened)
		}
	}
}

// resume claims the backup if it is new, or if w's directory has its data and no other store is writing to it.
func (w *Writer) resume(ctx context.Context, v *watch) error {
	var covered Entry
	check := func(head *Entry) (err error) {
		covered, err = w.lastCovered(ctx, head)
		return err
	}
	err := w.acquire(ctx, v, check, func(head *Entry) (Entry, error) {
		claim := w.newClaim(head)
		if head.Sequence != 0 {
			claim.History = covered.History // a visitor has branched from it
		}
		return claim, nil
	})
	if errors.As(err, new(*InUseError)) && ctx.Err() == nil {
		return fmt.Errorf("%w, or this one may be a copy: %w", ErrConflict, err)
	}
	if err != nil || w.head.Sequence > 1 {
		return err
	}

	if slices.ContainsFunc(w.marker.marks, func(k mark) bool { return k.history != noHistory }) {
		w.noteLoss()
		w.logNew(slog.LevelWarn, "new backup: the bucket was empty, although this directory had a backup")
	} else {
		w.logNew(slog.LevelInfo, "new backup: the bucket was empty")
	}
	return nil
}

// acquire waits until the backup is released, and appends the result of newClaim. See awaitRelease for check.
func (w *Writer) acquire(
	ctx context.Context, v *watch, check func(*Entry) error, newClaim func(*Entry) (Entry, error),
) error {
	for range maxMarks {
		err := w.awaitRelease(ctx, v, check)

		// Snapshots without entries are useless, so they need not keep a directory with data from starting a new backup.
		if errors.Is(err, errNoEntries) && w.hasData {
			v.head = Entry{}
		} else if err != nil {
			return err
		}

		// A retry repeats its claim, so that a long failure fills neither the bucket nor the marker with claims.
		head := v.head
		isRetry := w.nextClaim.ID != ""
		switch {
		case isRetry && w.nextClaim.ID == head.ID:
			err = w.checkClaim(ctx, newUpload(head, nil))
		case isRetry && w.nextClaim.Previous == head.ID:
			err = w.claim(ctx, &head, w.nextClaim)
		default:
			if w.nextClaim, err = newClaim(&head); err != nil {
				return err
			}
			continue // a restore takes time, in which the writer may have returned
		}

		// An earlier attempt of this directory may have arrived late, or the writer may have returned.
		if !errors.Is(err, errOvertaken) && !w.makeRoom(ctx, err, false) {
			return err
		}
		v.head.Sequence = 0 // the entry after it may have been deleted
	}
	return errStaleListing
}

func (w *Writer) logNew(level slog.Level, message string) { w.log.Emit("backup new", level, message) }

// newClaim returns a claim that follows head.
func (w *Writer) newClaim(head *Entry) Entry {
	e := head.next(KindClaim, w.source.Now())
	rel, _ := w.marker.find(head)
	if rel != unrelated {
		e.ID = lineage(head.Writer) + lineage(e.ID)
	}
	e.Writer = e.ID
	w.isVisitor = rel == unrelated && head.hasBase() && head.Position == w.opened
	e.Databases = w.source.Databases()
	e.Interval = max(w.opts.Interval.Milliseconds(), 1)
	e.Pruned = max(e.Pruned, 1)
	return e
}

// claim appends the claim e to the chain that ends with head, and makes w its writer.
func (w *Writer) claim(ctx context.Context, head *Entry, e Entry) error {
	if w.head.ID != head.ID {
		w.head = *head
		w.headSeen = time.Now()
	}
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
	w.nextClaim = Entry{}
	w.setHead(u.Entry)
	return nil
}
