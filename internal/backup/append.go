package backup

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"math"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/persist"
)

// This file appends a Writer's entries to the chain.

// An upload is an entry and the content of its object.
type upload struct {
	Entry
	content []byte
}

// round uploads all writes so far, and then commits the periodic snapshot if one has been uploaded.
func (w *Writer) round(ctx context.Context) error {
	if !w.claimed {
		if err := w.resume(ctx); err != nil {
			return err
		}
	}
	if err := w.confirm(ctx); err != nil {
		return err
	}

	w.progress.beginRound()
	err := w.appendRecords(ctx, w.source.Sync())
	if errors.Is(err, persist.ErrGap) {
		err = w.appendReset(ctx)
	}
	if err != nil {
		return err
	}
	w.progress.finishRound()
	return w.appendSnapshot(ctx)
}

// appendRecords appends the records up to end. It returns persist.ErrGap if the log does not continue the chain.
func (w *Writer) appendRecords(ctx context.Context, end End) error {
	if !w.head.hasBase() {
		return persist.ErrGap
	}
	for w.head.History != end.History || w.head.Position != end.Position {
		upTo := end.Durable
		switch {
		case w.head.History != end.History && end.Suspended:
			// The end of the old history may not be durable, and a restart would still return to that history.
			return errAgain
		case w.head.History != end.History:
			upTo = math.MaxInt64
		case w.head.Position > end.Position:
			return persist.ErrGap
		case w.head.Position >= end.Durable:
			return errAgain
		}

		w.batch.reset()
		err := w.source.Read(w.head.History, w.head.Position, upTo, w.batch.add)

		// The records before a gap or an error are uploaded first. The next read then meets it again.
		if w.batch.position == 0 {
			if err == nil || errors.Is(err, persist.ErrCorrupt) {
				return persist.ErrGap
			}
			return err
		}
		e := w.next(KindRecords)
		e.Position = w.batch.position
		e.Clock = w.batch.clock
		body := w.batch.finish()
		e.Weight += int64(len(body))
		if err := w.append(ctx, e, body); err != nil {
			return err
		}
	}
	return nil
}

// appendReset continues the chain from a new snapshot, because the log cannot.
func (w *Writer) appendReset(ctx context.Context) error {
	// A periodic snapshot may precede the gap, and the Source handles one snapshot at a time.
	w.stopMaintenance()
	w.maintenance.uploaded = nil

	// The snapshot of an earlier attempt is reused, so that an outage does not cause one snapshot after another. It may
	// precede the round, whose remaining records then follow it.
	reused := w.reset.isBegun()
	about, err := w.uploadSnapshot(ctx, &w.reset, w.head.Sequence+1, true)
	if err != nil {
		return err
	}

	e := w.next(KindReset)
	e.Base = w.reset.Snapshot
	e.Base.Entry = e.Sequence
	e.Base.From = e.Sequence
	e.Base.Claim = e.Claim
	e.Until = max(e.Clock, w.progress.currentUntil())
	e.History = about.History
	e.Position = about.Position
	e.Clock = about.Clock
	e.Weight = 0
	if e.Position < e.After {
		e.Rewind = e.Sequence
	}
	if w.head.hasBase() {
		e.Oldest = w.oldestNeeded(ctx, &w.head)
		w.log.Emit("backup gap", asynclog.Routine, "backup continues from a new snapshot, and has a gap before it",
			"from_position", e.After, "to_position", e.Position)
	} else {
		e.Oldest = e.Base
	}

	if err := w.append(ctx, e, nil); err != nil {
		return err
	}
	if reused {
		return errAgain
	}
	return nil
}

// appendSnapshot commits the periodic snapshot, if one has been uploaded. That snapshot precedes the round, so the
// chain has all of its records.
func (w *Writer) appendSnapshot(ctx context.Context) error {
	uploaded := w.maintenance.uploaded
	w.maintenance.uploaded = nil
	if uploaded == nil || uploaded.history != w.head.History || uploaded.base.Position > w.head.Position {
		return nil
	}

	e := w.next(KindSnapshot)
	e.Base = uploaded.base
	e.Base.Entry = e.Sequence
	e.Oldest = uploaded.oldest
	e.Weight -= uploaded.weight
	return w.append(ctx, e, nil)
}

// appendClose marks the backup as closed, so that another directory can continue it.
func (w *Writer) appendClose(ctx context.Context) error {
	if err := w.confirm(ctx); err != nil || w.head.Kind == KindClose {
		return err
	}

	// The entry needs no mark, so a full disk does not prevent it.
	e := w.next(KindClose)
	content := e.encode(nil)
	w.unconfirmed = &upload{e, content}
	return w.confirm(ctx)
}

// next returns a new entry that follows the head.
func (w *Writer) next(kind Kind) Entry {
	e := w.head.next(kind, w.source.Now())
	e.Pruned = max(e.Pruned, w.maintenance.pruned.Load())
	return e
}

// append uploads e, which must follow the head, and makes it the head. If the upload fails, confirm repeats it.
func (w *Writer) append(ctx context.Context, e Entry, body []byte) error {
	u, err := w.prepare(&w.head, e, body)
	if err != nil {
		return err
	}
	w.unconfirmed = u
	return w.confirm(ctx)
}

// prepare encodes e, which follows head, and adds it to the directory's marker.
func (w *Writer) prepare(head *Entry, e Entry, body []byte) (*upload, error) {
	content := e.encode(body)
	marks := w.marker.with(head, &e)
	if err := marks.write(w.dir); err != nil {
		return nil, err
	}
	w.marker = marks
	return &upload{e, content}, nil
}

// confirm uploads the entry that is not confirmed yet, if there is one, and makes it the head.
func (w *Writer) confirm(ctx context.Context) error {
	u := w.unconfirmed
	if u == nil {
		return nil
	}
	stored, err := w.create(ctx, u)
	if err != nil {
		return err
	}
	if stored.ID != u.ID {
		return errFenced
	}
	w.unconfirmed = nil
	w.setHead(u.Entry)
	return nil
}

// create uploads u, and returns the entry that has its name now. That is another one if u has come too late.
func (w *Writer) create(ctx context.Context, u *upload) (Entry, error) {
	err := w.client.create(ctx, u.Name(), bytes.NewReader(u.content), int64(len(u.content)))
	if !errors.Is(err, fs.ErrExist) {
		return u.Entry, err
	}
	stored, err := w.client.object(ctx, u.Sequence)
	return stored.Entry, err
}

func (w *Writer) setHead(e Entry) {
	w.head = e
	w.reset = snapshotUpload{} // it may be older than e
	w.progress.onEntry(&e)
	w.source.Retain(e.History, e.Position)
}

// A snapshotUpload is the state of a snapshot's upload between attempts.
type snapshotUpload struct {
	Snapshot
	history string
}

func (u *snapshotUpload) isBegun() bool { return u.Name != "" }

// uploadSnapshot takes a snapshot, uploads it, and describes it in *u. If *u is from a failed attempt, it uses the
// store's newest snapshot instead. next is the sequence number of the next entry. If isReset is set, the log is
// retained from the snapshot on.
func (w *Writer) uploadSnapshot(ctx context.Context, u *snapshotUpload, next int64, isReset bool) (persist.Snapshot, error) {
	f, err := w.source.OpenSnapshot(ctx, !u.isBegun())
	if err != nil {
		*u = snapshotUpload{}
		return persist.Snapshot{}, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	about := f.About
	if isReset {
		w.source.Retain(about.History, about.Position)
	}

	// The same file gets the same name, so that a lost reply does not repeat the upload.
	isSame := u.history == about.History && u.Position == about.Position && u.Clock == about.Clock && u.Size == f.Size
	if !isSame {
		u.history = about.History
		u.Snapshot = Snapshot{Name: newSnapshotName(next), Size: f.Size, Position: about.Position, Clock: about.Clock}
	}
	if err := w.client.create(ctx, u.Name, f, f.Size); err != nil && !errors.Is(err, fs.ErrExist) {
		return about, err
	}
	return about, nil
}
