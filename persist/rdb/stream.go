package rdb

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
)

// A stream is encoded as its blocks (listpacks), its metadata and its consumer groups:
//
//	| blocks | id, listpack ... | length | last id | more, from 7.0 on | groups ... |
//
//	group     | name | last id | entries read, from 7.0 on | pending | id, time, count ... |
//	          | consumers | name, seen, active from 7.2 on, pending | id ... |
//
// Effects carry the same data as pieces; see package stream. In RDB, an ID is either 16 raw bytes or two lengths.
var streamType = dataType{
	name: "stream", parts: 1,
	reads: map[valueType]layout{
		typeStream:  streamLayout{},
		typeStream2: streamLayout{counts: true},
		typeStream3: streamLayout{counts: true, active: true},
	},
	writes: typeStream3, element: (*encoder).streamPiece, chooseEncoding: streamEncoding,
}

// streamLayout describes the stream encoding of one Redis version.
type streamLayout struct {
	counts bool // has the entries-added and entries-read counters
	active bool // has each consumer's active time
}

// streamRead is the decoder's state for the stream being read.
type streamRead struct {
	blocks, groups int64 // number still to be read
	stated         bool
	length         uint64
	first, last    stream.ID
	piece          []byte
}

func (l streamLayout) begin(v *value) {
	n := v.in.size()
	v.stream = streamRead{blocks: n, piece: v.stream.piece[:0]}
	if v.made.Form = 2 * n; l.active {
		v.made.Form++
	}
	v.key(effect.Open)
	v.left = 1 // nonzero until the stream ends
}

func (l streamLayout) step(v *value) {
	s := &v.stream
	switch {
	case s.blocks > 0:
		v.block()
		s.blocks--
	case !s.stated:
		l.state(v)
		s.stated = true
	default:
		l.group(v)
		s.groups--
	}
	if s.blocks == 0 && s.stated && s.groups <= 0 && v.in.err == nil {
		v.left = 0
		v.to.Close()
	}
}

// block reads one listpack of Redis stream entries, checks that it is intact and follows the previous one, and
// passes it to v's destination.
func (v *value) block() {
	at, s := v.in.offset(), &v.stream
	s.piece = append(append(s.piece[:0], stream.BlockPiece), v.in.str()...)
	if v.in.err == nil && len(s.piece) != 1+stream.Size {
		v.in.corruptAt(at, "stream block has no valid ID")
	}
	s.piece = append(s.piece, v.in.str()...)
	if v.in.err != nil {
		return
	}
	info, why := stream.Check(s.piece)
	if why == "" && !s.last.Before(info.ID) {
		why = "stream blocks are out of order"
	}
	if why != "" {
		v.in.corruptAt(at, why)
		return
	}
	if s.length == 0 {
		s.first = info.First
	}
	s.length, s.last = s.length+uint64(info.Live), info.Last
	v.one(s.piece)
}

func (in *input) id() stream.ID { return stream.ID{Ms: in.count(), Seq: in.count()} }

// rawID reads a stream ID stored as 16 raw bytes.
func (in *input) rawID() (id stream.ID) {
	if b := in.take(stream.Size); b != nil {
		id = stream.IDOf(b)
	}
	return id
}

func (l streamLayout) state(v *value) {
	at, s := v.in.offset(), &v.stream
	v.in.count() // entry count: derived from the blocks instead, since Redis 5 miscounted after trimming
	last, added := v.in.id(), s.length
	var deleted stream.ID
	if l.counts {
		v.in.id() // first ID: derived from the blocks instead
		deleted, added = v.in.id(), v.in.count()
	}
	s.groups = v.in.size()
	if v.in.err == nil && last.Before(s.last) {
		v.in.corruptAt(at, "stream has entries after its last ID")
	}
	s.last = last
	v.piece(stream.StatePiece, last, nil, deleted.Ms, deleted.Seq, added, s.length, s.first.Ms, s.first.Seq, uint64(s.groups))
}

// piece serializes one component of a Redis stream, such as a group or a consumer, and passes it to v's
// destination. kind says which component it is.
func (v *value) piece(kind byte, id stream.ID, name []byte, numbers ...uint64) {
	p := stream.Piece{Kind: kind, ID: id, Rest: name, Numbers: numbers}
	v.stream.piece = p.Append(v.stream.piece[:0])
	v.one(v.stream.piece)
}

// pendingEntry is an entry in a consumer group's pending entries list. consumer is the index of its owner, or -1
// until that is known.
type pendingEntry struct {
	id          stream.ID
	time, count uint64
	consumer    int
}

func (l streamLayout) group(v *value) {
	at, name := v.in.offset(), slices.Clone(v.in.str())
	last := v.in.id()
	var read uint64
	if l.counts {
		read = v.in.count()
	} else {
		s := &v.stream
		read = uint64(stream.State{Last: s.last, Added: s.length}.Distance(last, s.first, int64(s.length)))
	}
	var all []pendingEntry
	v.in.repeat(func() {
		all = append(all, pendingEntry{v.in.rawID(), v.in.millis(), v.in.count(), -1})
	})
	slices.SortFunc(all, func(a, b pendingEntry) int { return a.id.Compare(b.id) })
	var consumers []func()
	v.in.repeat(func() { consumers = append(consumers, l.consumer(v, all, len(consumers))) })
	for i := range all {
		if v.in.err == nil && (all[i].consumer < 0 || i > 0 && all[i].id == all[i-1].id) {
			v.in.corruptAt(at, "pending stream entry is duplicated or has no consumer")
		}
	}
	v.piece(stream.GroupPiece, last, name, read+1, uint64(len(all)), uint64(len(consumers)))
	for _, put := range consumers {
		put()
	}
	for _, p := range all {
		v.piece(stream.PendingPiece, p.id, nil, p.time, p.count, uint64(p.consumer))
	}
}

// millis reads an 8-byte little-endian time in milliseconds.
func (in *input) millis() uint64 {
	if b := in.take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// consumer reads one consumer of a stream group, including the IDs of its pending entries. The slice all holds the
// pending entries of the whole group, and the parameter number is the consumer's index in the group. The method
// marks the consumer's entries in that slice as owned by that index.
//
// It does not emit the consumer. The caller does that later by calling the returned function, which passes it to
// v's destination.
func (l streamLayout) consumer(v *value, all []pendingEntry, number int) (put func()) {
	name, seen := slices.Clone(v.in.str()), v.in.millis()
	active := seen
	if l.active {
		active = v.in.millis()
	}
	v.in.repeat(func() {
		at, id := v.in.offset(), v.in.rawID()
		i, ok := slices.BinarySearchFunc(all, id, func(p pendingEntry, id stream.ID) int { return p.id.Compare(id) })
		if !ok || all[i].consumer >= 0 {
			v.in.corruptAt(at, "stream consumer claims an entry that is not pending or has another owner")
			return
		}
		all[i].consumer = number
	})
	return func() { v.piece(stream.ConsumerPiece, stream.ID{}, name, seen, active+1) }
}

// streamEncoding chooses the RDB encoding of a stream: that of Redis 7.0, or of 7.2 if the stream has consumers,
// unless an older version was requested.
func streamEncoding(k *keyState, form int64, first [][]byte) valueEncoding {
	if int64(len(first)) == k.left {
		form = stream.FormOf(first)
	}
	w, how := &k.stream, valueEncoding{t: typeStream2, payload: 10, uncounted: true}
	switch {
	case k.wantVersion == firstVersion:
		how.t = typeStream
	case k.wantVersion != 10 && form&1 != 0:
		how.t, how.payload = typeStream3, 11
	}
	w.blocks, w.as = form/2, streamLayout{counts: how.t != typeStream, active: how.t == typeStream3}
	how.head = appendLength(nil, uint64(w.blocks))
	return how
}

// streamWritten is the encoder's state for a stream: the counts still expected for the stream and its current
// group.
type streamWritten struct {
	as                 streamLayout
	blocks, groups     int64
	pending, consumers uint64
	waiting            []consumerWritten
}

// consumerWritten buffers an encoded consumer until all pending entries of its group have been written.
type consumerWritten struct {
	head []byte
	ids  []byte
}

// streamPiece encodes one piece of a stream: a block, the metadata, a group, a consumer or a pending entry.
func (e *encoder) streamPiece(parts [][]byte) error {
	var p stream.Piece
	if err := p.Read(parts[0]); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	w, n := &e.key.stream, p.Numbers
	ok := w.pending == 0 && w.consumers == 0
	switch p.Kind {
	case stream.BlockPiece:
		ok = w.blocks > 0
		w.blocks--
		e.buf = p.ID.AppendBinary(append(e.buf, stream.Size))
		e.str(p.Rest)
	case stream.StatePiece:
		ok = w.blocks == 0
		w.groups = int64(n[6])
		if e.numbers(n[3], p.ID.Ms, p.ID.Seq); w.as.counts {
			e.numbers(n[4], n[5], n[0], n[1], n[2])
		}
		e.numbers(n[6])
	case stream.GroupPiece:
		ok = ok && w.groups > 0
		w.groups--
		w.pending, w.consumers, w.waiting = n[1], n[2], nil
		e.str(p.Rest)
		if e.numbers(p.ID.Ms, p.ID.Seq); w.as.counts {
			e.numbers(n[0] - 1)
		}
		e.numbers(n[1])
		e.endGroup()
	case stream.ConsumerPiece:
		ok = w.consumers > 0
		w.consumers--
		e.consumer(&p)
	case stream.PendingPiece:
		if ok = w.pending > 0 && n[2] < uint64(len(w.waiting)); ok {
			w.pending--
			e.pending(&p)
		}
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

func (e *encoder) consumer(p *stream.Piece) {
	at, w := len(e.buf), &e.key.stream
	e.str(p.Rest)
	e.buf = binary.LittleEndian.AppendUint64(e.buf, p.Numbers[0])
	if w.as.active {
		e.buf = binary.LittleEndian.AppendUint64(e.buf, p.Numbers[1]-1)
	}
	w.waiting = append(w.waiting, consumerWritten{head: slices.Clone(e.buf[at:])})
	e.buf = e.buf[:at]
	e.endGroup()
}

func (e *encoder) pending(p *stream.Piece) {
	c := &e.key.stream.waiting[p.Numbers[2]]
	e.buf = p.ID.AppendBinary(e.buf)
	e.buf = binary.LittleEndian.AppendUint64(e.buf, p.Numbers[0])
	e.numbers(p.Numbers[1])
	c.ids = p.ID.AppendBinary(c.ids)
	e.endGroup()
}

// endGroup writes the buffered consumers of the current stream group once all its consumers and pending entries
// have been received.
func (e *encoder) endGroup() {
	w := &e.key.stream
	if w.pending > 0 || w.consumers > 0 {
		return
	}
	e.numbers(uint64(len(w.waiting)))
	for _, c := range w.waiting {
		e.buf = append(e.buf, c.head...)
		e.numbers(uint64(len(c.ids) / stream.Size))
		e.buf = append(e.buf, c.ids...)
	}
	w.waiting = nil
}
