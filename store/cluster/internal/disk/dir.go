package disk

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync/atomic"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/wal"
)

// A Dir is an open node directory. Write, SetIdentity, Seal and Purge must be called by one goroutine at a time, and
// Close after all other calls have returned. The other methods are safe for concurrent use.
type Dir struct {
	fs           directory
	lock         io.Closer // nil after Close
	segmentSize  int64
	size         atomic.Int64
	free         atomic.Int64
	fragments    atomic.Int64
	hasData      atomic.Bool
	replaced     atomic.Pointer[error] // the first error of Check
	lastSnapshot atomic.Uint64         // highest number of a snapshot file

	identity []byte // nil until it is set
	shards   map[int]*shardIndex
	segments []segment
	position int64    // last record of the log
	lastData int64    // the last batch with data starts after this position; valid if hasData is set
	sealed   int64    // position at the last Seal
	garbage  []string // files to remove, unless they are in use, once the log and manifest are durable

	log           *wal.Log     // may be nil
	view          *segmentView // the directory of log
	appending     bool         // the last segment is open
	manifestStale bool         // the manifest must be written before the next batch
	compactDue    bool         // entries or files may have become obsolete

	// Memory that is reused between batches.
	buf    []byte
	staged map[int]bounds
}

// SetIdentity atomically and durably stores the node's identity. It must be called before the first Write to a new
// directory. After an error, Open may find either the old identity or the new one.
func (d *Dir) SetIdentity(b []byte) (err error) {
	if d.lock == nil {
		return fs.ErrClosed
	}

	// The manifest declares the log durable up to d.position, which after Open holds only once prepare has succeeded.
	if len(d.segments) > 0 {
		err = d.prepare()
	}
	if err == nil {
		err = d.writeManifest(b)
	}
	if err != nil {
		return fmt.Errorf("cannot save the node's identity: %w", err)
	}
	d.identity = append([]byte{}, b...)
	return nil
}

// Write durably applies the updates in order, and deletes the files that become obsolete. After a crash, Open finds
// either all of the updates or none. If Write fails, the caller may try again with these or other updates, unless
// the error is vfs.ErrReplaced. Write does not retain the updates.
func (d *Dir) Write(updates []Update) error {
	switch {
	case d.lock == nil:
		return fs.ErrClosed
	case d.identity == nil:
		return fmt.Errorf("cannot write the Raft log before the node's identity: %w", fs.ErrInvalid)
	}

	// Writing and syncing succeed even on a file that has been deleted. Only a check after the sync shows that a
	// restart would find the updates.
	err := d.write(updates)
	if err = cmp.Or(d.Check(), err); err != nil {
		return fmt.Errorf("cannot write the Raft log: %w", err)
	}

	// The updates are durable even if the compaction fails, so its error only makes the next Write repeat it.
	if d.compactDue || d.segmentFull() {
		err := d.compact()
		d.compactDue = err != nil
		d.updateFree()
	}
	return nil
}

func (d *Dir) write(updates []Update) error {
	// The whole batch is validated before any of it is written, because a gap in the log would make Open fail.
	b, err := d.encode(updates)
	if err != nil {
		return err
	}

	if err := d.prepare(); err != nil {
		return err
	}
	after := d.position
	if err := d.appendBatch(b); err != nil {
		return err
	}

	// The index changes only once the batch is durable. It is the source of the next manifest, and decides which files
	// are deleted. The old snapshot is listed before record replaces it; removeGarbage spares it if it is still in
	// use.
	for _, u := range updates {
		s := d.shard(u.Shard)
		if u.Reset || u.Snapshot != nil {
			d.retireSnapshot(s.Snapshot.File)
			d.compactDue = true
		}
		if u.Reset && s.Member != 0 {
			d.garbage = append(d.garbage, quarantineNames(u.Shard, s.Member)...)
		}
		if u.hasStaleSnapshot(s.Snapshot.Meta.GetIndex()) {
			d.retireSnapshot(u.Snapshot.File)
			u.Snapshot = nil
		}
		s.record(&u, after)
		d.noteData(&u, after)
	}
	return nil
}

// retireSnapshot lists the files of a snapshot as garbage.
func (d *Dir) retireSnapshot(file string) {
	if file != "" {
		d.garbage = append(d.garbage, file, file+sumsSuffix)
	}
}

// shard returns the index of a shard, which it creates if necessary.
func (d *Dir) shard(id int) *shardIndex {
	if d.shards[id] == nil {
		d.shards[id] = new(shardIndex)
	}
	return d.shards[id]
}

// hasStaleSnapshot reports whether u.Snapshot must be ignored, given the index of the current snapshot.
func (u *Update) hasStaleSnapshot(current uint64) bool {
	return !u.Reset && u.Snapshot != nil && u.Snapshot.Meta.GetIndex() <= current
}

// encode validates and encodes a batch. The result is valid until the next call.
func (d *Dir) encode(updates []Update) ([]byte, error) {
	clear(d.staged)
	b := d.buf[:0]
	for _, u := range updates {
		if err := d.stage(&u); err != nil {
			return nil, fmt.Errorf("%w: shard %d: %w", fs.ErrInvalid, u.Shard, err)
		}
		b = appendUpdate(b, &u)
	}
	if cap(b) <= 2*maxRecord {
		d.buf = b
	}
	return b, nil
}

// stage checks that update can follow the earlier updates of its batch, and clears update.Snapshot if that is stale.
func (d *Dir) stage(update *Update) error {
	staged, ok := d.staged[update.Shard]
	switch {
	case update.Reset:
		staged = bounds{}
	case ok:
	case d.shards[update.Shard] == nil:
		return errors.New("the first update is not a reset")
	default:
		staged = d.shards[update.Shard].bounds()
	}

	if s := update.Snapshot; s != nil && s.File != "" && !isSnapshot(s.File) {
		return fmt.Errorf("%q is not a snapshot file", s.File)
	}

	// A checkpoint may finish after a newer snapshot has been received. Replay applies every snapshot that it finds,
	// so the older one must not reach the log.
	if update.hasStaleSnapshot(staged.snapshot) {
		update.Snapshot = nil
	}
	if s := update.Snapshot; s != nil {
		staged = bounds{s.Meta.GetIndex(), max(staged.last, s.Meta.GetIndex())}
	}

	if n := len(update.Entries); n > 0 {
		if first := update.Entries[0].GetIndex(); first > staged.last+1 || !consecutive(update.Entries, first) {
			return fmt.Errorf("the entries from index %d leave a gap in a log that ends at %d", first, staged.last)
		}
		staged.last = max(staged.snapshot, update.Entries[n-1].GetIndex())
	}
	d.staged[update.Shard] = staged
	return nil
}

// Check returns vfs.ErrReplaced if the directory or one of its files has been removed, moved or replaced. All later
// writes then fail too. Check also updates the result of Free.
func (d *Dir) Check() error {
	d.updateFree()
	if err := vfs.Check(d.fs.FS); err != nil {
		first := err // keeps err from being allocated on success
		d.replaced.CompareAndSwap(nil, &first)
	}
	if first := d.replaced.Load(); first != nil {
		return *first
	}
	return nil
}

// Close closes the log and unlocks the directory. Its error includes that of Check.
func (d *Dir) Close() error {
	if d.lock == nil {
		return nil
	}
	if d.appending {
		_ = d.writeManifest(d.identity) // lets Open tell a truncated log from a torn write; the data is durable anyway
	}

	// The lock is released last, so that no other process opens the directory while the log is still open.
	err := errors.Join(d.Check(), d.closeLog(), d.lock.Close())
	d.lock = nil
	return err
}
