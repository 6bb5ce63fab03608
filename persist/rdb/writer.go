package rdb

import (
	"encoding/binary"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/internal/place"
)

const (
	firstVersion     = 9       // of Redis 5.0: the first one that is written
	maxRetainedBytes = 2 << 20 // bytes of an encoder's memory that are kept for the next chunk
)

// Writer writes an RDB file to a stream. Its Write may be called by many goroutines, which
// encode and sum up side by side.
type Writer struct {
	out      *place.Sink
	o        Options
	about    persist.Snapshot
	version  int
	encoders sync.Pool
	sum      uint64 // of all pieces that have their place
	bytes    atomic.Int64
	keys     atomic.Int64
	left     atomic.Int64

	mu     sync.Mutex
	inside map[int]*keyState // by part
}

// NewWriter begins a file. It neither closes nor syncs what it writes to. It returns
// ErrInvalid for a version that this library does not write.
func NewWriter(to io.Writer, about persist.Snapshot, o Options) (*Writer, error) {
	w := &Writer{out: place.NewSink(to), o: o, about: about, version: o.Version, inside: map[int]*keyState{}}
	switch {
	case w.version == 0 && about.Timed > 0 && !o.NoFieldDeadlines:
		w.version = lastVersion
	case w.version == 0:
		w.version = firstVersion
	case w.version < firstVersion || w.version > lastVersion:
		return nil, fmt.Errorf("%w: cannot write RDB version %d: supported versions are %d to %d", ErrInvalid, w.version, firstVersion, lastVersion)
	}
	w.encoders.New = func() any { return &encoder{o: &w.o, version: w.version} }
	e := &encoder{o: &Options{}, buf: fmt.Appendf(nil, "%s%04d", magic, w.version)}
	e.aux(aux{"redis-bits", "64"})
	e.aux(auxOf(about)...)
	return w, w.put(-1, e.buf, false, 0)
}

// put adds a piece of a part, in which so many keys begin. If the part is inside of one
// then, the next piece is its own, too.
func (w *Writer) put(part int, b []byte, inside bool, keys int64) error {
	sum := crcUpdate(0, b)
	return w.out.Put(place.Piece{Body: b, Part: part, More: inside, Count: func() {
		w.sum = crcCombine(w.sum, sum, int64(len(b)))
		w.bytes.Add(int64(len(b)))
		w.keys.Add(keys)
	}})
}

// Write adds a chunk, whose bytes are borrowed for the call. Several goroutines call it at
// once, for different parts. A key stands in a file in one piece: while one part is in the
// middle of a key that spans chunks, Write waits for it with those of other parts. So who
// writes different parts from one goroutine ends a key before it goes to the next part.
// After an error there are only errors.
func (w *Writer) Write(c persist.Chunk) error {
	if c.Part < 0 || c.Part >= w.about.Parts {
		return w.out.Fail(fmt.Errorf("%w: chunk part %d is out of range (snapshot has %d parts)", ErrInvalid, c.Part, w.about.Parts))
	}
	e := w.encoders.Get().(*encoder)
	defer w.encoders.Put(e)
	if err := e.chunk(c.Effects, w.takeOpenKey(c.Part)); err != nil {
		return w.out.Fail(err)
	}
	if e.key != nil {
		w.mu.Lock()
		w.inside[c.Part] = e.key
		w.mu.Unlock()
	}
	w.left.Add(e.left)
	inside := e.key != nil && !e.key.open && !e.key.skipped
	err := w.put(c.Part, e.buf, inside, e.keys)
	if cap(e.buf) > maxRetainedBytes {
		e.buf = nil
	}
	return err
}

// takeOpenKey takes the key that the last chunk of a part has not ended.
func (w *Writer) takeOpenKey(part int) *keyState {
	w.mu.Lock()
	defer w.mu.Unlock()
	k := w.inside[part]
	delete(w.inside, part)
	return k
}

// Close ends the file: without it there is none. It returns ErrInvalid if a key is not
// complete, or if there are more or fewer than was said, and the stream's error. Nobody
// writes any more.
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

// Report says what was written so far. It may be called at any time, by anybody. O(1).
func (w *Writer) Report() Report {
	return Report{Version: w.version, Keys: w.keys.Load(), Left: w.left.Load(), Bytes: w.bytes.Load()}
}
