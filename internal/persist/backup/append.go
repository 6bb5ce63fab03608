package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"time"

	"github.com/residedb/reside/persist"
)

// This file appends a Writer's entries to the chain.

// An upload is an entry and the content of its object.
type upload struct {
	Entry
	header, body []byte
}

func newUpload(e Entry, body []byte) *upload {
	header := e.encode(body)
	return &upload{e, header, body}
}

// ReadAt implements io.ReaderAt for the content.
func (u *upload) ReadAt(b []byte, offset int64) (int, error) {
	n, err := bytes.NewReader(u.header).ReadAt(b, offset)
	if err != io.EOF {
		return n, err
	}
	rest, err := bytes.NewReader(u.body).ReadAt(b[n:], offset+int64(n-len(u.header)))
	return n + rest, err
}

func (u *upload) size() int64 { return int64(len(u.header) + len(u.body)) }

// round uploads all writes so far, and then commits the periodic snapshot if one has been uploaded.
func (w *Writer) round(ctx context.Context) error {
	if !w.claimed {
		if err := w.resume(ctx, &watch{}); err != nil {
			return err
		}
	}
	if err := w.confirm(ctx); err != nil || w.head.Kind == KindClose {
		return err
	}

	mustCheck := w.progress.beginRound()
	end := w.source.Sync()
	before := w.head.Sequence

	// A visitor that uploaded its expirations would lock the owner out. Every reader repeats them anyway.
	hasWritten := end.History != w.head.History || end.Position != w.opened+end.Expirations
	w.isVisitor = w.isVisitor && !hasWritten
	if !w.isVisitor {
		err := w.appendRecords(ctx, end)
		if errors.Is(err, persist.ErrGap) {
			err = w.appendReset(ctx, end)
		}
		if err != nil {
			return err
		}
	}
	if err := w.appendSnapshot(ctx); err != nil {
		return err
	}

	// A new entry shows that the chain still ends with the head.
	if mustCheck && w.head.Sequence == before {
		if err := w.checkEnd(ctx); err != nil {
			return err
		}
	}
	if mustCheck {
		if err := w.repair(ctx, w.client.checkSnapshot(ctx, w.head.Base)); err != nil {
			return err
		}
	}
	w.progress.finishRound()
	return nil
}

// checkEnd checks that the chain still ends with the head.
func (w *Writer) checkEnd(ctx context.Context) error {
	if err := w.checkHead(ctx); err != nil {
		return err
	}
	_, err := w.client.header(ctx, w.head.Sequence+1)
	if errors.Is(err, errMissing) {
		return nil
	}
	if err != nil {
		return err
	}
	return w.reclaim(ctx)
}

// reclaim is called when another store has claimed the backup. It returns errAgain if that was a visitor that has left.
func (w *Writer) reclaim(ctx context.Context) error {
	w.dropClaim()
	if err := w.resume(ctx, &watch{}); err != nil {
		return errFenced
	}
	return errAgain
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

		w.batch.reset(w.head.Clock)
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
		e.setClock(w.batch.maxClock)
		if e.Clock < w.head.Clock {
			w.log.Emit("backup clock", slog.LevelWarn, "the clock was set back: the backup can open the moments around "+
				"that only by position", "from", time.UnixMilli(w.head.Clock).UTC(), "to", time.UnixMilli(e.Clock).UTC())
		}
		body := w.batch.finish()
		e.Weight += int64(len(body))
		if err := w.append(ctx, e, body); err != nil {
			w.batch.release() // the body is sent again, and an abandoned request may read it at any later time
			return err
		}
	}
	return nil
}

// appendClose marks the backup as closed, so that another directory can continue it.
func (w *Writer) appendClose(ctx context.Context) error {
	if w.head.Kind == KindClose {
		return nil // the round has confirmed an earlier attempt
	}

	// The directory may be deleted next, so this is the last chance for a repair.
	resume := w.pauseTimeout()
	err := w.client.checkExist(ctx, &w.head)
	resume()
	if err != nil {
		return w.repair(ctx, err)
	}

	// The entry needs no mark, so a full disk does not prevent it.
	w.unconfirmed = newUpload(w.next(KindClose), nil)
	return w.confirm(ctx)
}

// next returns a new entry that follows the head.
func (w *Writer) next(kind Kind) Entry {
	e := w.head.next(kind, w.source.Now())
	e.Pruned = max(e.Pruned, w.maintenance.pruned.Load())
	e.Oldest = newer(e.Oldest, w.maintenance.oldest)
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
	marks := w.marker.with(head, &e)
	if err := marks.write(w.dir); err != nil {
		return nil, err
	}
	w.marker = marks
	return newUpload(e, body), nil
}

// confirm uploads the entry that is not confirmed yet, if there is one, and makes it the head.
func (w *Writer) confirm(ctx context.Context) error {
	u := w.unconfirmed
	if u == nil {
		return nil
	}
	if err := w.checkHead(ctx); err != nil {
		return err
	}
	stored, err := w.create(ctx, u)
	if err != nil {
		return err
	}
	if stored.ID != u.ID {
		return w.reclaim(ctx)
	}
	w.unconfirmed = nil
	w.setHead(u.Entry)
	return nil
}

// checkHead returns errAgain and gives up the claim if the bucket no longer has the head. The bucket may have been
// emptied, or be the mount point of a volume that has gone or returned. An entry would succeed there, and be useless.
func (w *Writer) checkHead(ctx context.Context) error {
	stored, err := w.client.header(ctx, w.head.Sequence)
	isGone := errors.Is(err, errMissing) || (err == nil && stored.ID != w.head.ID)
	if !isGone {
		return err
	}

	w.noteLoss()
	w.log.Emit("backup gone", slog.LevelError,
		"the last upload is gone from the bucket: check that its volume is mounted, and that nothing deletes its objects")
	w.dropClaim()
	return errAgain
}

// dropClaim forgets all that w knows about the bucket.
func (w *Writer) dropClaim() {
	w.stopMaintenance()
	w.maintenance = maintenance{}
	w.unconfirmed = nil
	w.claimed = false
	w.progress.assumeBehind(w.source.Now())
}

// create uploads u, and returns the entry that has its name now. That is another one if u has come too late.
func (w *Writer) create(ctx context.Context, u *upload) (Entry, error) {
	err := w.client.create(ctx, u.Name(), u, u.size())
	if !errors.Is(err, fs.ErrExist) {
		return u.Entry, err
	}
	stored, err := w.client.object(ctx, u.Sequence, math.MaxInt64)
	return stored.Entry, err
}

func (w *Writer) setHead(e Entry) {
	w.head = e
	w.headSeen = time.Now()
	w.reset = snapshotUpload{} // it may be older than e
	w.progress.onEntry(&e, w.source.Now())
	w.source.Retain(e.History, e.Position)
}
