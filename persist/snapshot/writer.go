package snapshot

import (
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/residedb/reside/internal/persist/snapio"
	"github.com/residedb/reside/persist"
)

// ErrIncomplete is returned when the number of keys written differs from the count in the snapshot's header.
var ErrIncomplete = errors.New("snapshot: number of keys written does not match the header")

// Writer writes a snapshot to a stream. Write is safe for concurrent use.
type Writer struct {
	out   *snapio.Sink
	about persist.Snapshot
	packs packer
	tally counters
	sum   *xxhash.Digest // checksum of the prefix and frame headers; guarded by the sink's lock
}

// NewWriter returns a Writer for a snapshot with the given metadata. Output is buffered, so NewWriter itself writes
// nothing. The Writer neither closes nor syncs the destination.
func NewWriter(to io.Writer, about persist.Snapshot, o Options) (*Writer, error) {
	b, err := encodeHeader(about, o.Creator)
	if err != nil {
		return nil, err
	}

	w := &Writer{out: snapio.NewSink(to), about: about, packs: packer{off: o.Uncompressed}, sum: xxhash.New()}
	start := prefix(version)
	h := headOf(kindHeader, b).encode()
	w.hash(start)
	w.hash(h[:])
	w.tally.bytes.Add(int64(len(start) + len(h) + len(b)))
	return w, w.out.Put(snapio.Piece{Head: append(start, h[:]...), Body: b, Count: func() {}})
}

// headOf returns the frame header for an uncompressed payload.
func headOf(kind byte, payload []byte) head {
	return head{kind: kind, stored: uint32(len(payload)), raw: uint32(len(payload)), sum: xxhash.Sum64(payload)}
}

func (w *Writer) hash(b []byte) {
	_, _ = w.sum.Write(b) // never fails
}

// Write adds the chunk c without retaining its bytes. Concurrent calls compress and checksum their chunks in
// parallel. Write returns ErrInvalid if c is invalid, and otherwise any error from the stream. After an error, all
// further calls fail, so that a stream that lacks a chunk is never mistaken for a snapshot.
func (w *Writer) Write(c persist.Chunk) error {
	if why := w.validate(c); why != "" {
		return w.out.Fail(fmt.Errorf("%w: %s", ErrInvalid, why))
	}

	payload, coding, buf := w.packs.pack(c.Effects)
	defer w.packs.release(buf)
	h := headOf(kindChunk, payload)
	h.coding = coding
	h.raw = uint32(len(c.Effects))
	h.part = uint32(c.Part)
	h.keys = uint32(c.Keys)
	b := h.encode()

	// The file checksum depends on the order of the frames, so it is updated in Count, under the lock that orders
	// concurrent writes.
	return w.out.Put(snapio.Piece{Head: b[:], Body: payload, Count: func() {
		w.hash(b[:])
		w.tally.chunk(h)
	}})
}

func (w *Writer) validate(c persist.Chunk) string {
	switch {
	case c.Part < 0 || c.Part >= w.about.Parts:
		return fmt.Sprintf("chunk part %d is out of range (snapshot has %d parts)", c.Part, w.about.Parts)
	case c.Keys < 0 || int64(c.Keys) > math.MaxUint32:
		return fmt.Sprintf("chunk key count %d is out of range", c.Keys)
	case len(c.Effects) > MaxChunk:
		return fmt.Sprintf("chunk of %d bytes is too large", len(c.Effects))
	}
	return ""
}

// Close writes the trailer, without which the snapshot is invalid. It must be called after all Write calls have
// returned. It returns ErrIncomplete if the number of keys differs from the count given to NewWriter, and otherwise
// any error from the stream.
func (w *Writer) Close() error {
	if err := w.out.Err(); err != nil {
		return err
	}

	// A Reader rejects a snapshot with the wrong number of keys. Failing here keeps it from replacing a valid one.
	n := w.tally.counts()
	if n.Keys != w.about.Keys {
		return w.out.Fail(fmt.Errorf("%w: wrote %d, but the header declares %d", ErrIncomplete, n.Keys, w.about.Keys))
	}

	payload := trailer{n.Chunks, n.Keys, n.Effects, w.sum.Sum64()}.encode()
	h := headOf(kindTrailer, payload).encode()
	count := func() { w.tally.bytes.Add(int64(len(h) + len(payload))) }
	if err := w.out.Put(snapio.Piece{Head: h[:], Body: payload, Count: count}); err != nil {
		return err
	}
	return w.out.Close()
}

// Counts returns the amount of data written so far. It may be called concurrently with other methods.
func (w *Writer) Counts() Counts { return w.tally.counts() }
