package backup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"

	"github.com/residedb/reside/internal/base/asynclog"
)

// This file uploads a Writer's snapshots, and appends the entries that refer to them.

// A snapshotUpload is the state of a snapshot's upload between attempts.
type snapshotUpload struct {
	Snapshot
	history string
}

func (u *snapshotUpload) isBegun() bool { return u.Name != "" }

// uploadSnapshot uploads and closes f, and describes it in *u, which may be from a failed attempt. next is the sequence
// number of the next entry.
func (w *Writer) uploadSnapshot(ctx context.Context, f *File, u *snapshotUpload, next int64) error {
	defer func() { _ = f.Close() }() // nothing was written
	about := f.About
	w.uploading.Store(true)
	defer w.uploading.Store(false)
	signal(w.busy)

	// The same file gets the same name, so that a lost reply leaves no second copy.
	isSame := u.history == about.History && u.Position == about.Position && u.Clock == about.Clock && u.Size == f.Size
	if !isSame {
		u.history = about.History
		u.Snapshot = Snapshot{Name: newSnapshotName(next), Size: f.Size, Position: about.Position, Clock: about.Clock}
	}

	// The name is random, so an existing object is that of an earlier attempt.
	if err := w.client.create(ctx, u.Name, f, f.Size); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// appendReset continues the chain from a new snapshot, because the log cannot. It returns errAgain if that snapshot
// precedes end.
func (w *Writer) appendReset(ctx context.Context, end End) error {
	// A periodic snapshot may precede the gap, and the Source handles one snapshot at a time.
	w.stopMaintenance()
	w.maintenance.uploaded = nil

	// In a bucket that has changed, the upload would be wasted.
	if err := w.checkHead(ctx); err != nil {
		return err
	}
	f, err := w.openForReset(ctx)
	if err != nil {
		return err
	}
	about := f.About
	w.source.Retain(about.History, about.Position)
	if err := w.uploadSnapshot(ctx, f, &w.reset, w.head.Sequence+1); err != nil {
		return err
	}

	e := w.next(KindReset)
	w.setBase(&e, w.reset.Snapshot)
	e.Base.From = e.Sequence
	e.Base.Claim = e.Claim
	e.Until = max(e.Clock, w.progress.currentUntil())
	e.History = about.History
	e.Position = about.Position
	e.setClock(about.Clock)
	e.Weight = 0
	if e.Position < e.After {
		e.Rewind = e.Sequence
	}
	if w.head.hasBase() {
		e.Oldest = newer(e.Oldest, w.oldestNeeded(ctx, &w.head, 0, false))
		w.log.Emit("backup gap", asynclog.Routine, "backup continues from a new snapshot, and has a gap before it",
			"from_position", e.After, "to_position", e.Position)
	} else {
		e.Oldest = e.Base
	}

	if err := w.append(ctx, e, nil); err != nil {
		return err
	}
	if about.History != end.History || about.Position < end.Position {
		return errAgain
	}
	return nil
}

// openForReset opens a snapshot that follows the gap after the head.
func (w *Writer) openForReset(ctx context.Context) (*File, error) {
	// Only the first attempt takes a snapshot, so that an outage does not cause one after another.
	var freshErr error
	if !w.reset.isBegun() {
		f, err := w.source.OpenSnapshot(ctx, true)
		if err == nil {
			return f, nil
		}
		freshErr = err
	}

	// On a full disk, the newest snapshot and the log after it may do as well.
	f, err := w.source.OpenSnapshot(ctx, false)
	if err == nil && (f.About.History != w.head.History || f.About.Position > w.head.Position) {
		return f, nil
	}
	if err == nil {
		_ = f.Close() // nothing was written
	}
	w.reset = snapshotUpload{}
	return nil, cmp.Or(freshErr, err, errAgain)
}

// appendSnapshot commits the periodic snapshot, if one has been uploaded. That snapshot precedes the round, so the
// chain has all of its records. It also announces the objects that makeRoom has deleted.
func (w *Writer) appendSnapshot(ctx context.Context) error {
	uploaded := w.maintenance.uploaded
	w.maintenance.uploaded = nil
	e := w.next(KindSnapshot)
	if uploaded != nil && uploaded.history == w.head.History && uploaded.base.Position <= w.head.Position {
		w.setBase(&e, uploaded.base)
		e.Oldest = newer(e.Oldest, uploaded.oldest)
		e.Weight -= uploaded.weight
	}
	if e.Base == w.head.Base && e.Oldest == w.head.Oldest {
		return nil
	}
	return w.append(ctx, e, nil)
}

// setBase makes e introduce the snapshot s.
func (w *Writer) setBase(e *Entry, s Snapshot) {
	period := max(w.snapshotPeriod().Milliseconds(), 1)
	s.Entry = e.Sequence
	s.Daily = e.Base.Daily
	if s.Daily == 0 || s.Clock/period != e.Base.Clock/period {
		s.Daily = s.Entry
		s.Interim = false
	}
	e.Base = s
	w.maintenance.isCorrupt = false
}
