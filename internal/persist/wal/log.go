package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// Log implements persist.Log with segment files in a directory. Only one Log may use a directory at a time.
type Log struct {
	fs   vfs.FS
	opts Options
	size atomic.Int64

	mu       sync.Mutex // guards segments and retained, which a backup also uses
	segments []segment  // all segments, by number; the last is being written if active is not nil
	number   int64      // highest file number used so far
	retained position   // see Retain
	listed   bool

	active *writer // nil if no segment is open for writing
	begun  bool    // Begin succeeded and no call has failed since
	cause  error   // why the last active segment was abandoned; nil once another one is active
	used   bool    // Begin was called
	closed bool
	memory []byte   // buffer of the previous writer, for reuse
	known  position // end of the log, if known
	tail   *tail    // replayed records that may not be durable

	tailBuf      *tailBuffer // nil if there is none
	tailBufFiles []string    // names of all tail buffer files

	cursor cursor // used only by Read
}

// segment is a file of the log.
type segment struct {
	fileName
	size     int64
	released bool // trimmed: retained only by Retain, and excluded from Size
}

// position identifies a point in a history.
type position struct {
	history string
	at      int64
}

// Open returns the log stored in the directory d. It does no I/O.
func Open(d vfs.FS, o Options) *Log {
	return &Log{fs: d, opts: o.withDefaults()}
}

// list loads the list of segments, unless it is already loaded, and removes temporary segments left by an earlier
// process.
func (l *Log) list() error {
	if l.closed {
		return fs.ErrClosed
	}
	if l.listed {
		return nil
	}

	all, err := l.fs.List()
	if err != nil {
		return err
	}
	var found []segment
	var total int64
	for _, n := range segments(all) {
		size, err := sizeOf(directory{l.fs}, n.String())
		if err != nil {
			return err
		}
		found = append(found, segment{n, size, false})
		total += size
	}

	l.sweep(all)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.segments = found

	// Auxiliary files count too, so that a new segment never has the name of one that a repair has set aside.
	l.number = maxFileNumber(all)
	l.listed = true
	l.tailBufFiles = tailBufferNames(all)
	l.size.Store(total)
	return nil
}

// sweep removes the unfinished segment files in the given directory listing. It ignores errors, since the directory
// may be read-only.
func (l *Log) sweep(all []string) {
	for _, s := range all {
		// A tail buffer has a temporary name too, but may hold acknowledged records that Replay has yet to read.
		if n, suffix, ok := parseName(s); ok && suffix == tempSuffix && !isTailBuffer(n, suffix) {
			_ = l.fs.Remove(s)
		}
	}
}

func sizeOf(from files, name string) (int64, error) {
	f, err := from.open(name)
	if err != nil {
		return 0, err
	}
	size, err := f.Size()
	return size, errors.Join(err, f.Close())
}

// Begin implements persist.Log by starting a new segment for the records after the given position. It syncs the
// previous segment, the new one and the directory. It returns ErrInvalid if history is not 32 lower-case
// hexadecimal digits, or if the log is known to have later records with that history ID.
func (l *Log) Begin(history string, at int64) error {
	if !isHistory(history) || at < 0 {
		return fmt.Errorf("%w: cannot begin a log segment at position %d with history ID %q: want a non-negative position and an ID of 32 lower-case hexadecimal digits",
			ErrInvalid, at, history)
	}

	// The last two checks abandon an active segment that cannot be trusted. They come first, so that such a segment is
	// neither reused nor sealed as durable below.
	listErr := l.list()
	syncErr := l.checkSyncError()
	replacedErr := l.checkReplaced()
	if err := errors.Join(listErr, syncErr, replacedErr); err != nil {
		return err
	}

	// The new segment would supersede the records after its position.
	if l.known.history == history && at < l.known.at {
		return fmt.Errorf("%w: cannot begin a segment after position %d: log already has records up to %d",
			ErrInvalid, at, l.known.at)
	}

	if w := l.active; w != nil && w.head.history == history && w.last == at && w.head.position == at {
		l.begun = true // the active segment already starts there
		return nil
	}

	// seal clears l.active, so this is decided first.
	contiguous := l.active != nil && l.active.head.history == history && l.active.last == at

	// The old segment is synced before the new one exists. Recovery accepts a torn tail only in the last segment, and
	// would report corruption after a power failure.
	if err := l.seal(); err != nil {
		return err
	}
	return l.begin(position{history, at}, contiguous)
}

// checkReplaced returns an error and abandons the active segment if another program has removed or replaced that
// segment or the tail buffer.
func (l *Log) checkReplaced() error {
	if l.active == nil {
		return nil
	}
	names, _ := vfs.Replaced(l.fs) // the next operation on the directory reports the error
	for _, name := range names {
		isTail := l.tailBuf != nil && name == l.tailBuf.name
		if name == l.active.head.name().String() || isTail {
			err := &fs.PathError{Op: "check", Path: name, Err: vfs.ErrReplaced}
			l.abandon(err)
			return err
		}
	}
	return nil
}

// seal syncs and closes the active segment, if any.
func (l *Log) seal() error {
	l.begun = false
	if l.active == nil {
		return nil
	}
	if err := l.active.sync(); err != nil {
		l.abandon(err)
		return err
	}
	err := l.active.close(nil)
	l.release()
	return err
}

// abandon closes the active segment without syncing it, because an I/O error has occurred. The parameter why is
// that error, which pending syncs then return. Nothing can be appended until the next Begin.
func (l *Log) abandon(why error) {
	l.begun = false
	l.cause = why
	_ = l.active.close(why) // records not yet synced are never considered durable
	l.release()
}

func (l *Log) release() {
	l.memory = l.active.buf
	l.active = nil
}

// begin creates a segment for the records after pos and makes it active. contiguous is true if the segment directly
// continues the previous one. In that case the tail buffer, the memory-mapped file of recent records, is retained
// rather than replaced.
func (l *Log) begin(pos position, contiguous bool) error {
	hdr := header{history: pos.history, position: pos.at, durable: pos.at, number: l.nextNumber(pos.at)}
	fill := func(*writer) error { return nil }
	if l.tail != nil && l.tail.position == pos {
		// Syncing the old file would prove nothing if the previous process had an I/O error. The new segment starts at
		// the last durable record instead, and gets a copy of the later ones.
		hdr.position = l.tail.durable
		fill = l.tail.copy
	}

	// Recovery uses the tail buffer only if its header names the last segment. While the segment is created, the
	// header names both the old and the new one, so that a crash on either side of the rename loses no record.
	if contiguous {
		l.tailBuf.setNextSegment(hdr)
	}
	w, err := makeSegment(l.fs, hdr, l.memory, fill)
	if err != nil {
		return err
	}
	if contiguous {
		l.tailBuf.setActiveSegment(hdr)
	} else {
		// The old buffer may have held the only copy of replayed records, so it is deleted only now that the new
		// segment is durable.
		l.renewTailBuffer(hdr)
	}

	// Superseded segments are likewise deleted only after their records are durable in the new one.
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.known.history == pos.history { // otherwise the contents of the last segments are unknown
		l.removeSuperseded(hdr)
	}
	l.active = w
	l.cause = nil
	l.tail = nil
	l.begun = true
	l.known = pos
	l.used = true
	l.segments = append(l.segments, segment{hdr.name(), w.size, false})
	l.size.Add(w.size)
	return nil
}

// nextNumber allocates the number of a new segment that starts at the given log position. The number is greater
// than all earlier ones. It is also greater than the position, so that numbers keep increasing even if the log
// moves to another directory.
func (l *Log) nextNumber(at int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.number = max(l.number, at) + 1
	return l.number
}

// removeSuperseded deletes the trailing segments whose records are all superseded by the new segment with header h.
// The caller must hold l.mu.
func (l *Log) removeSuperseded(h header) {
	for n := len(l.segments); n > 0 && l.segments[n-1].history == h.history && l.segments[n-1].position >= h.position; n-- {
		if err := l.remove(n - 1); err != nil {
			return // a leftover segment is harmless
		}
		l.segments = l.segments[:n-1]
	}
}

// remove deletes the file of the i'th segment.
func (l *Log) remove(i int) error {
	s := l.segments[i]
	if err := l.fs.Remove(s.String()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !s.released {
		l.size.Add(-s.size)
	}
	return nil
}

// Append implements persist.Log. It writes about 512 KiB of records with each system call, does not copy a larger
// record, and allocates only to grow its buffer. O(bytes).
func (l *Log) Append(records []persist.Record) error {
	if err := l.ready(); err != nil {
		return err
	}
	if len(records) == 0 {
		return nil
	}

	maxSize, err := l.check(records)

	// An empty segment takes a batch of any size, because the batch would not fit in the next one either.
	if err == nil && l.active.size+maxSize > l.opts.SegmentSize && l.active.last > l.active.head.position {
		err = l.roll()
	}
	if err != nil {
		l.begun = false
		return err
	}

	err = l.active.write(records)
	l.updateSize()
	if err != nil {
		// The file may end in part of a record, and recovery would not reach any record after it.
		l.abandon(err)
		return err
	}
	l.known.at = l.active.last

	// The buffer grows here, because Keep must make no system call.
	l.tailBuf.grow(l.fs)
	return nil
}

// check verifies that the records continue the log without a gap and are not too large. It returns an upper bound
// on their encoded size.
func (l *Log) check(records []persist.Record) (maxSize int64, err error) {
	next := l.active.last
	for i := range records {
		r := &records[i]
		next++
		if r.Position != next {
			return 0, fmt.Errorf("%w: record has position %d, expected %d", ErrInvalid, r.Position, next)
		}
		if len(r.Effects) > MaxRecord {
			return 0, fmt.Errorf("%w: record %d has %d bytes", ErrTooLarge, r.Position, len(r.Effects))
		}
		maxSize += int64(len(r.Effects)) + maxHead
	}
	return maxSize, nil
}

// roll seals the active segment and starts the next one.
func (l *Log) roll() error {
	p := position{l.active.head.history, l.active.last}

	// As in Begin, the old segment must be durable before a later one exists.
	if err := l.seal(); err != nil {
		return err
	}
	return l.begin(p, true)
}

// updateSize updates the segment list and the log's total size from the active segment's current size.
func (l *Log) updateSize() {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.segments[len(l.segments)-1]
	l.size.Add(l.active.size - s.size)
	s.size = l.active.size
}

// Sync implements persist.Log. It makes all appended records durable with one fsync, or none if they already are.
func (l *Log) Sync() error {
	if err := l.ready(); err != nil {
		return err
	}
	if err := l.active.sync(); err != nil {
		// The kernel may have dropped the dirty pages, so a second fsync could succeed without writing them.
		l.abandon(err)
		return err
	}
	return nil
}

// Trim implements persist.Log by deleting the segments that have no record after position upTo. A segment that
// Retain has asked for is deleted later. O(segments).
func (l *Log) Trim(upTo int64) error {
	if err := l.list(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()

	for i := range l.segments {
		if !l.isObsolete(i, upTo) {
			break
		}
		if s := &l.segments[i]; !s.released {
			s.released = true
			l.size.Add(-s.size)
		}
	}
	return l.removeReleased()
}

// isObsolete reports whether the i'th segment is not needed for the records after position, because a later segment
// starts at or before that position. The caller must hold l.mu.
func (l *Log) isObsolete(i int, position int64) bool {
	return slices.ContainsFunc(l.segments[i+1:], func(s segment) bool { return s.position <= position })
}

// removeReleased deletes the segments that Trim has marked for deletion, oldest first, and stops at the first that
// Retain has asked for. The caller must hold l.mu.
func (l *Log) removeReleased() error {
	for len(l.segments) > 0 && l.segments[0].released && !l.isRetained(0) {
		if err := l.remove(0); err != nil {
			return err
		}
		l.segments = l.segments[1:]
	}
	return nil
}

// Size returns the total size of the segments in bytes, excluding those that Trim has released but not yet
// deleted. It returns 0 until another method has read the directory.
func (l *Log) Size() int64 { return l.size.Load() }

// Close closes the log without syncing it. If all records were synced, it appends a marker that says so, which lets
// recovery distinguish a corrupt record from an incomplete last write. Later calls to other methods return
// fs.ErrClosed.
func (l *Log) Close() error {
	if l.closed {
		return nil
	}
	l.closed = true
	l.begun = false
	if l.active == nil {
		// After a failure the buffer may hold records that no segment has, so its file stays for recovery.
		l.closeTailBuffer()
		return nil
	}

	err := l.active.end()
	l.finishTailBuffer(l.active.last)
	l.updateSize()
	l.release()
	return err
}
