package rdbfile

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	listpack "github.com/residedb/reside/internal/ds/packed"
	"github.com/residedb/reside/internal/ds/stream"
)

// streamEncodings lists the encodings of streams from the newest to the oldest that is written by default, each with
// the flag of stream.Stream.Form that requires it, and the format version that introduced it.
var streamEncodings = [...]struct {
	t       valueType
	flag    int64
	version int
}{
	{typeStream5, stream.FormReleased, 14},
	{typeStream4, stream.FormIdempotent, 13},
	{typeStream3, stream.FormConsumers, 11},
	{typeStream2, 0, 10},
}

// streamEncoding chooses the RDB encoding of a stream: the oldest from Redis 7.0 on that holds all its data, unless
// an older version was requested.
func streamEncoding(k *keyState, form int64, first [][]byte) valueEncoding {
	if int64(len(first)) == k.left {
		form = stream.FormOf(first)
	}
	how := valueEncoding{typ: typeStream, payload: 10, uncounted: true}
	for _, e := range streamEncodings {
		if form&e.flag == e.flag && (k.wantVersion == 0 || k.wantVersion >= e.version) {
			how.typ = e.t
			how.payload = e.version
			how.needs = e.version
			break
		}
	}
	if form&stream.FormIdempotent != 0 && how.typ < typeStream4 {
		how.omits = "the idempotent IDs of a stream"
	}
	w := &k.stream
	w.blocks = stream.BlocksOf(form)
	w.window = stream.DefaultWindow()
	w.as = streamLayout{how.typ >= typeStream2, how.typ >= typeStream3, how.typ >= typeStream4, how.typ >= typeStream5}
	how.head = appendLength(nil, uint64(w.blocks))
	return how
}

// hasCompactBacklens reports whether a file or payload that declares the given version has the compact form of
// listpack.WithBacklens. The early releases of Redis 8.8 and 8.10 read only that form. Later ones convert it, but only
// in the versions that those wrote.
func hasCompactBacklens(version int) bool { return version == 14 || version == 15 }

// streamWritten is the encoder's state for a stream: the counts still expected for the stream and its current
// group.
type streamWritten struct {
	as                 streamLayout
	blocks, groups     int64
	maxRead            uint64 // limits the entries-read counters of the groups
	pending, consumers uint64
	waiting            []consumerWritten
	released           []byte // IDs of the current group's released entries

	window            stream.Window
	added, duplicates uint64
	producers         []producerWritten
}

// producerWritten buffers the encoded messages of a producer, because their number and the window precede them.
type producerWritten struct {
	name     string
	count    uint64
	messages []byte
}

// consumerWritten buffers an encoded consumer until all pending entries of its group have been written.
type consumerWritten struct {
	name string
	head []byte
	ids  []byte
}

// streamPiece encodes one piece of a stream: a block, the metadata, or a part of a group or of the producers.
func (e *encoder) streamPiece(parts [][]byte) error {
	var piece stream.Piece
	if err := piece.Read(parts[0]); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	written := &e.key.stream
	numbers := piece.Numbers
	ok := written.pending == 0 && written.consumers == 0
	switch piece.Kind {
	case stream.BlockPiece:
		ok = written.blocks > 0
		written.blocks--
		e.buf = piece.ID.AppendBinary(append(e.buf, stream.Size))
		block, reason := listpack.WithBacklens(piece.Rest, hasCompactBacklens(e.version))
		if reason != "" {
			return fmt.Errorf("%w: %s", ErrInvalid, reason)
		}
		e.str(block)
	case stream.StatePiece:
		ok = written.blocks == 0
		written.groups = int64(numbers[6])
		e.numbers(numbers[3], piece.ID.Ms, piece.ID.Seq)
		added := numbers[2]
		written.maxRead = math.MaxInt64
		if !e.opts.ExactCounters {
			// XSETID, ENTRIESREAD and imports can leave any counters. Redis 8.12 refuses the whole file unless
			// length <= entries added <= MaxInt64, and no group has read more entries than were added.
			added = min(max(added, numbers[3]), math.MaxInt64)
			written.maxRead = added
		}
		if written.as.counts {
			e.numbers(numbers[4], numbers[5], numbers[0], numbers[1], added)
		}
		e.numbers(numbers[6])
	case stream.GroupPiece:
		ok = ok && written.groups > 0
		written.groups--
		written.pending = numbers[1]
		written.consumers = numbers[2]
		written.waiting = nil
		e.str(piece.Rest)
		e.numbers(piece.ID.Ms, piece.ID.Seq)
		if written.as.counts {
			e.numbers(min(numbers[0], written.maxRead+1) - 1) // the piece has 0 for an unknown count
		}
		e.numbers(numbers[1])
		e.endGroup()
	case stream.ConsumerPiece:
		ok = written.consumers > 0
		written.consumers--
		e.consumer(piece.Rest, numbers[0], numbers[1]-1)
		e.endGroup()
	case stream.PendingPiece:
		ok = written.pending > 0 && numbers[2] < uint64(len(written.waiting))
		if ok {
			e.pending(&piece, &written.waiting[numbers[2]].ids, numbers[0], numbers[1])
		}
	case stream.ReleasedPiece:
		ok = written.pending > 0
		if ok {
			e.pending(&piece, &written.released, 0, numbers[0])
		}
	case stream.MessagePiece:
		ok = e.message(&piece)
	case stream.WindowPiece:
		written.window = stream.WindowOf(&piece)
		written.added = numbers[2]
		written.duplicates = numbers[3]
	}
	if !ok {
		return fmt.Errorf("%w: stream does not match its declared block, group or consumer counts", ErrInvalid)
	}
	return nil
}

func (e *encoder) numbers(all ...uint64) {
	for _, n := range all {
		e.buf = appendLength(e.buf, n)
	}
}

// consumer buffers a consumer of the current group, with the times at which it was last seen and active.
func (e *encoder) consumer(name []byte, seen, active uint64) {
	at := len(e.buf)
	w := &e.key.stream
	e.str(name)
	e.buf = binary.LittleEndian.AppendUint64(e.buf, seen)
	if w.as.active {
		e.buf = binary.LittleEndian.AppendUint64(e.buf, active)
	}
	w.waiting = append(w.waiting, consumerWritten{name: string(name), head: slices.Clone(e.buf[at:])})
	e.buf = e.buf[:at]
}

// pending writes the pending entry p with its delivery time and count, and appends its ID to *owned.
func (e *encoder) pending(p *stream.Piece, owned *[]byte, time, count uint64) {
	e.buf = p.ID.AppendBinary(e.buf)
	e.buf = binary.LittleEndian.AppendUint64(e.buf, time)
	e.numbers(count)
	*owned = p.ID.AppendBinary(*owned)
	e.key.stream.pending--
	e.endGroup()
}

// endGroup writes the buffered consumers of the current stream group once all its consumers and pending entries
// have been received.
func (e *encoder) endGroup() {
	w := &e.key.stream
	if w.pending > 0 || w.consumers > 0 {
		return
	}
	if !w.as.released && len(w.released) > 0 {
		e.assignReleased()
	}
	e.numbers(uint64(len(w.waiting)))
	for _, c := range w.waiting {
		e.buf = append(e.buf, c.head...)
		e.ids(c.ids)
	}
	if w.as.released {
		e.ids(w.released)
	}
	w.waiting = nil
	w.released = nil
}

// ids writes a list of binary IDs.
func (e *encoder) ids(list []byte) {
	e.numbers(uint64(len(list) / stream.Size))
	e.buf = append(e.buf, list...)
}

// assignReleased gives the released entries of the current group to a stand-in consumer, for an encoding in which
// every pending entry has an owner.
func (e *encoder) assignReleased() {
	w := &e.key.stream
	i := slices.IndexFunc(w.waiting, func(c consumerWritten) bool { return c.name == stream.StandInConsumer })
	if i < 0 {
		i = len(w.waiting)
		e.consumer([]byte(stream.StandInConsumer), 0, 0)
	}
	w.waiting[i].ids = append(w.waiting[i].ids, w.released...)
}

// message buffers the idempotent message in p, and reports whether p is well-formed.
func (e *encoder) message(p *stream.Piece) bool {
	w := &e.key.stream
	m, ok := stream.MessageOf(p)
	if !ok || !w.as.producers {
		return ok
	}
	if n := len(w.producers); n == 0 || w.producers[n-1].name != m.Producer {
		w.producers = append(w.producers, producerWritten{name: m.Producer})
	}
	at := len(e.buf)
	last := &w.producers[len(w.producers)-1]
	e.str([]byte(m.IID))
	e.numbers(m.ID.Ms, m.ID.Seq)
	last.count++
	last.messages = append(last.messages, e.buf[at:]...)
	e.buf = e.buf[:at]
	return true
}

// endStream writes the producers of the current stream, if its encoding has them.
func (e *encoder) endStream() {
	w := &e.key.stream
	if !w.as.producers {
		return
	}
	e.numbers(uint64(w.window.Duration), uint64(w.window.Size), uint64(len(w.producers)))
	for _, p := range w.producers {
		e.str([]byte(p.name))
		e.numbers(p.count)
		e.buf = append(e.buf, p.messages...)
	}
	e.numbers(w.added, w.duplicates)
}
