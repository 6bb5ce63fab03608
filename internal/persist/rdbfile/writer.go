package rdbfile

import (
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/persist/snapio"
	"github.com/residedb/reside/persist"
)

const (
	firstVersion     = 9       // Redis 5.0; the oldest version written
	functionVersion  = 10      // Redis 7.0
	maxRetainedBytes = 2 << 20 // largest encoder buffer that is reused for the next chunk
)

// Writer writes an RDB file to a stream. It is documented at rdb.Writer.
type Writer struct {
	out      *snapio.Sink
	opts     Options
	about    persist.Snapshot
	version  int
	encoders sync.Pool
	sum      uint64 // CRC of all pieces added to out so far
	bytes    atomic.Int64
	keys     atomic.Int64
	left     atomic.Int64

	mu     sync.Mutex
	inside map[int]*keyState // partially written keys, by part
	notes  Report            // only MinVersion and the skipped items
}

// NewWriter returns a Writer for an RDB file with the given snapshot metadata. See rdb.NewWriter.
func NewWriter(to io.Writer, about persist.Snapshot, o Options) (*Writer, error) {
	w := &Writer{out: snapio.NewSink(to), opts: o, about: about, version: o.Version, inside: map[int]*keyState{}}
	switch {
	case w.version == 0 && about.Timed > 0 && !o.NoFieldDeadlines:
		w.version = timedVersion
	case w.version == 0:
		w.version = firstVersion
	case w.version < firstVersion || w.version > lastVersion:
		return nil, fmt.Errorf("%w: cannot write RDB version %d: supported versions are %d to %d", ErrInvalid, w.version, firstVersion, lastVersion)
	}
	w.encoders.New = func() any { return &encoder{opts: &w.opts, version: w.version} }
	e := &encoder{opts: &Options{}, buf: fmt.Appendf(nil, "%s%04d", magic, w.version)}
	e.aux(aux{"redis-bits", "64"})
	e.aux(auxOf(about)...)
	return w, w.put(-1, e.buf, false, 0)
}

// put appends b, encoded data of the given snapshot part, to the file. keys is the number of keys that start in b.
// If midKey is true, b ends in the middle of a key, and writes for other parts block until that key is complete.
func (w *Writer) put(part int, b []byte, midKey bool, keys int64) error {
	sum := crcUpdate(0, b)
	return w.out.Put(snapio.Piece{Body: b, Part: part, More: midKey, Count: func() {
		w.sum = crcCombine(w.sum, sum, int64(len(b)))
		w.bytes.Add(int64(len(b)))
		w.keys.Add(keys)
	}})
}

// Write adds the chunk c. It blocks while another part is in the middle of a key; see rdb.Writer.Write.
func (w *Writer) Write(c persist.Chunk) error {
	if c.Part < 0 || c.Part >= w.about.Parts {
		return w.out.Fail(fmt.Errorf("%w: chunk part %d is out of range (snapshot has %d parts)", ErrInvalid, c.Part, w.about.Parts))
	}
	e := w.encoders.Get().(*encoder)
	defer w.encoders.Put(e)
	if err := e.chunk(c.Effects, w.takeOpenKey(c.Part)); err != nil {
		return w.out.Fail(err)
	}
	w.endChunk(c.Part, e)
	w.left.Add(e.left)
	inside := e.key != nil && !e.key.open && !e.key.skipped
	err := w.put(c.Part, e.buf, inside, e.keys)
	if cap(e.buf) > maxRetainedBytes {
		e.buf = nil
	}
	return err
}

// endChunk records the key that e has left unfinished in a chunk of the given part, and its notes for the report.
func (w *Writer) endChunk(part int, e *encoder) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.key != nil {
		w.inside[part] = e.key
	}
	w.notes.MinVersion = max(w.notes.MinVersion, e.minVersion)
	for _, s := range e.omitted {
		w.notes.skipped(s)
	}
}

// takeOpenKey removes and returns the state of the key that the previous chunk of part left unfinished, or nil if
// there is none.
func (w *Writer) takeOpenKey(part int) *keyState {
	w.mu.Lock()
	defer w.mu.Unlock()
	k := w.inside[part]
	delete(w.inside, part)
	return k
}

// Close writes the end marker and checksum. See rdb.Writer.Close.
func (w *Writer) Close() error {
	if err := w.out.Err(); err != nil {
		return err
	}
	if len(w.inside) > 0 {
		return w.out.Fail(fmt.Errorf("%w: Close called before the last chunk of a key was written", ErrInvalid))
	}
	if n := w.keys.Load() + w.left.Load(); n != w.about.Keys {
		return w.out.Fail(fmt.Errorf("%w: snapshot has %d keys, but its header declares %d", ErrInvalid, n, w.about.Keys))
	}
	if err := w.put(-1, []byte{opEOF}, false, 0); err != nil {
		return err
	}
	if err := w.put(-1, binary.LittleEndian.AppendUint64(nil, w.sum), false, 0); err != nil {
		return err
	}
	return w.out.Close()
}

// Abort makes all blocked and later calls to Write fail, and returns when the destination is no longer in use.
func (w *Writer) Abort() { w.out.Stop(fs.ErrClosed) }

// Report returns a summary of the data written so far. It may be called concurrently with other methods. O(1).
func (w *Writer) Report() Report {
	w.mu.Lock()
	defer w.mu.Unlock()
	return Report{Version: w.version, Keys: w.keys.Load(), Left: w.left.Load(), Bytes: w.bytes.Load(),
		MinVersion: max(w.notes.MinVersion, w.version), Skipped: slices.Clip(w.notes.Skipped), SkippedMore: w.notes.SkippedMore}
}
