package rdbfile

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
)

// A stream is encoded as its blocks (listpacks), its metadata and its consumer groups:
//
//	| blocks | id, listpack ... | length | last id | more, from 7.0 on | groups ... | producers, from 8.6 on |
//
//	group     | name | last id | entries read, from 7.0 on | pending | id, time, count ... |
//	          | consumers | name, seen, active from 7.2 on, pending | id ... |
//	          | released, from 8.8 on | id ... |
//	producers | duration | size | producers | name, messages | iid, id ... | added | duplicates |
//
// Effects carry the same data as pieces; see package stream. In RDB, an ID is either 16 raw bytes or two lengths.
var streamType = dataType{
	name: "stream", parts: 1,
	reads: []layout{
		typeStream:  streamLayout{},
		typeStream2: streamLayout{counts: true},
		typeStream3: streamLayout{counts: true, active: true},
		typeStream4: streamLayout{counts: true, active: true, producers: true},
		typeStream5: streamLayout{counts: true, active: true, producers: true, released: true},
	},
	writes: typeStream3, element: (*encoder).streamPiece, chooseEncoding: streamEncoding, end: (*encoder).endStream,
}

// streamLayout describes the stream encoding of one Redis version.
type streamLayout struct {
	counts    bool // has the entries-added and entries-read counters
	active    bool // has each consumer's active time
	producers bool // has idempotent messages
	released  bool // has pending entries without an owner
}

// form returns the flags of stream.Stream.Form for the data that the layout can hold.
func (l streamLayout) form() (form int64) {
	if l.active {
		form |= stream.FormConsumers
	}
	if l.producers {
		form |= stream.FormIdempotent
	}
	if l.released {
		form |= stream.FormReleased
	}
	return form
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
	v.made.Form = 2*min(n, math.MaxInt32) | l.form()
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
	if s.blocks == 0 && s.stated && s.groups <= 0 && l.producers {
		v.producers()
	}
	if s.blocks == 0 && s.stated && s.groups <= 0 && v.in.err == nil {
		v.left = 0
		v.to.Close()
	}
}

// producers reads the idempotent messages of a stream. Redis writes this section for every stream. If it has only
// default values, producers emits nothing, so that the stream can still be written in the older encodings.
func (v *value) producers() {
	at := v.in.offset()
	used := false
	w := stream.Window{Duration: v.in.size(), Size: v.in.size()}
	if v.in.err == nil && !w.Valid() {
		v.in.corruptAt(at, "stream has an invalid idempotency duration or size")
	}
	var names []byte
	v.in.repeat(func() {
		names = append(names[:0], v.in.str()...)
		n := len(names)
		v.in.repeat(func() {
			names = append(names[:n], v.in.str()...)
			used = true
			v.piece(stream.MessagePiece, v.in.id(), names, uint64(n))
		})
	})
	added := v.in.count()
	duplicates := v.in.count()
	if used || added > 0 || w != stream.DefaultWindow() {
		v.piece(stream.WindowPiece, stream.ID{}, nil, uint64(w.Duration), uint64(w.Size), added, duplicates)
	}
}

// block reads one listpack of Redis stream entries, checks that it is intact and follows the previous one, and
// passes it to v's destination.
func (v *value) block() {
	at := v.in.offset()
	s := &v.stream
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
	s.length += uint64(info.Live)
	s.last = info.Last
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
	at := v.in.offset()
	s := &v.stream
	v.in.count() // entry count: derived from the blocks instead, since Redis 5 miscounted after trimming
	last := v.in.id()
	added := s.length
	var deleted stream.ID
	if l.counts {
		v.in.id() // first ID: derived from the blocks instead
		deleted = v.in.id()
		added = v.in.count()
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

// pendingEntry is an entry in a consumer group's pending entries list. consumer is the index of its owner, or
// ownerUnknown or ownerNone.
type pendingEntry struct {
	id          stream.ID
	time, count uint64
	consumer    int
}

const (
	ownerUnknown = -1 - iota
	ownerNone    // the entry is released
)

// assign reads the ID of an entry in all, the sorted pending entries of a group, sets the owner of that entry, and
// returns it.
func (v *value) assign(all []pendingEntry, owner int) pendingEntry {
	at := v.in.offset()
	id := v.in.rawID()
	i, ok := slices.BinarySearchFunc(all, id, func(p pendingEntry, id stream.ID) int { return p.id.Compare(id) })
	if !ok || all[i].consumer != ownerUnknown {
		v.in.corruptAt(at, "stream consumer claims an entry that is not pending or has another owner")
		return pendingEntry{}
	}
	all[i].consumer = owner
	return all[i]
}

func (l streamLayout) group(val *value) {
	at := val.in.offset()
	name := slices.Clone(val.in.str())
	last := val.in.id()
	var read uint64
	if l.counts {
		read = val.in.count()
	} else {
		s := &val.stream
		read = uint64(stream.State{Last: s.last, Added: s.length}.Distance(last, s.first, int64(s.length)))
	}
	var all []pendingEntry
	val.in.repeat(func() {
		all = append(all, pendingEntry{val.in.rawID(), val.in.millis(), val.in.count(), ownerUnknown})
	})
	slices.SortFunc(all, func(a, b pendingEntry) int { return a.id.Compare(b.id) })
	var consumers []func()
	val.in.repeat(func() { consumers = append(consumers, l.consumer(val, all, len(consumers))) })
	var released []pendingEntry
	if l.released {
		val.in.repeat(func() { released = append(released, val.assign(all, ownerNone)) })
	}
	for i := range all {
		duplicated := i > 0 && all[i].id == all[i-1].id
		if val.in.err == nil && (all[i].consumer == ownerUnknown || duplicated) {
			val.in.corruptAt(at, "pending stream entry is duplicated or has no consumer")
		}
	}
	val.piece(stream.GroupPiece, last, name, read+1, uint64(len(all)), uint64(len(consumers)))
	for _, put := range consumers {
		put()
	}
	for _, p := range all {
		if p.consumer != ownerNone {
			val.piece(stream.PendingPiece, p.id, nil, p.time, p.count, uint64(p.consumer))
		}
	}
	for _, p := range released {
		val.piece(stream.ReleasedPiece, p.id, nil, p.count)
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
	name := slices.Clone(v.in.str())
	seen := v.in.millis()
	active := seen
	if l.active {
		active = v.in.millis()
	}
	v.in.repeat(func() { v.assign(all, number) })
	return func() { v.piece(stream.ConsumerPiece, stream.ID{}, name, seen, active+1) }
}
