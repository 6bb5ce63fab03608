package disk

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/persist"
)

// maxRecord is the size at which a batch is split into several records.
const maxRecord = 2 << 20

// Flags in the clock field of a record.
const (
	notFirst = 1 << iota
	notLast
)

// prepare makes the log ready for appending: it has an open segment, which the manifest lists. After an error, the
// next call resumes at the step that failed.
func (d *Dir) prepare() error {
	if !d.appending {
		if err := d.startSegment(); err != nil {
			return err
		}
	}

	// The segment exists before the manifest lists it, because Open fails if a listed one is missing. It is listed
	// before it gets a batch, because Open deletes an unlisted one.
	if d.manifestStale {
		if err := d.writeManifest(d.identity); err != nil {
			return err
		}

		// Until now, the manifest on disk may have named these files.
		d.removeGarbage()
	}
	return nil
}

// startSegment creates a segment for the records after d.position. After recovery, that also makes the replayed
// records durable.
func (d *Dir) startSegment() error {
	if len(d.segments) == 0 && d.manifestStale { // a segment must never exist without a manifest
		if err := d.writeManifest(d.identity); err != nil {
			return err
		}
	}

	if d.log == nil {
		d.log, d.view = openLog(d.fs, d.segments[max(0, len(d.segments)-1):])
	}
	if err := d.log.Begin(history, d.position); err != nil {
		return err
	}
	next, _ := parseSegment(d.view.created)
	next.size = d.view.written

	// An older segment that starts at the same position has no batch that was acknowledged.
	for len(d.segments) > 0 && d.lastSegment().after >= next.after {
		d.garbage = append(d.garbage, d.lastSegment().file())
		d.segments = d.segments[:len(d.segments)-1]
	}
	d.segments = append(d.segments, next)
	d.appending = true
	d.manifestStale = true
	d.updateSize()
	return nil
}

func (d *Dir) lastSegment() *segment { return &d.segments[len(d.segments)-1] }

// closeLog closes the open segment, if any.
func (d *Dir) closeLog() (err error) {
	if d.log != nil {
		err = d.log.Close()
	}
	d.log = nil
	d.view = nil
	d.appending = false
	return err
}

// truncateTail frees the space of an incomplete write. It ignores errors, as the next segment supersedes those bytes.
func (d *Dir) truncateTail() {
	if f, err := d.fs.Open(d.lastSegment().file()); err == nil {
		_ = f.Truncate(d.lastSegment().size)
		_ = f.Close()
	}
}

// appendBatch durably appends an encoded batch to the log, which must have been prepared.
func (d *Dir) appendBatch(b []byte) (err error) {
	// d.position advances only after the sync, so that the segment that follows a failure supersedes this batch.
	position := d.position
	var flags int64
	for len(b) > 0 && err == nil {
		n := min(len(b), maxRecord)
		if n < len(b) {
			flags |= notLast
		}
		position++
		err = d.log.Append([]persist.Record{{Position: position, Clock: flags, Effects: b[:n]}})
		b = b[n:]
		flags = notFirst
	}
	if err == nil {
		err = d.log.Sync()
	}
	if err != nil {
		// After a failed sync, the system may have dropped the data and still report success for the next one. The
		// segment is therefore never used again.
		err = errors.Join(err, d.closeLog())
		d.truncateTail()
		return err
	}

	d.position = position
	d.lastSegment().size = d.view.written
	d.updateSize()
	return nil
}

// replay calls apply for each update of the complete batches after position from, along with the position after which
// the update's batch starts. It returns the position of the last record.
func replay(ctx context.Context, log *wal.Log, from int64, apply func(u *Update, after int64)) (int64, error) {
	var batch []byte
	var after int64
	found, err := log.Replay(ctx, history, from, func(r persist.Record) error {
		// The start of a batch discards the records of one that a crash left incomplete.
		if r.Clock&notFirst == 0 {
			batch = batch[:0]
			after = r.Position - 1
		}
		batch = append(batch, r.Effects...)
		if r.Clock&notLast != 0 {
			return nil
		}
		updates, ok := decodeBatch(batch)
		if !ok {
			return fmt.Errorf("%w: log record %d is malformed", persist.ErrCorrupt, r.Position)
		}
		for i := range updates {
			apply(&updates[i], after)
		}
		return nil
	})

	if c := (*persist.CorruptionError)(nil); errors.As(err, &c) {
		c.File = filePrefix + c.File
	}
	return found.Position, err
}
