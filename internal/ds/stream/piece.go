package stream

import (
	"encoding/binary"
	"errors"
	"math"
)

// A stream is serialized as a sequence of records called pieces. The first byte of a piece is its kind:
//
//	b  id  listpack                        a block; blocks are in ID order
//	s  State, length, first ID, groups     once, after all blocks
//	g  last ID, read, pending, consumers, name
//	c  seen, active, name                  a consumer of the preceding group
//	p  id  time, count, consumer           a pending entry of that group; consumers are numbered from 0 in piece order
//	n  id  count                           a released entry of that group, in the order of release; counts as pending
//	m  id  producer length, producer, iid  an idempotent message, after all groups; ordered by producer and ID
//	w  duration, size, added, duplicates   the window of the messages, at the end of a stream that has an Idempotence
//
// An id has 16 bytes, a name extends to the end of the piece, and other numbers are varints. Every prefix of the
// sequence decodes to a consistent stream.

// Piece is one decoded record of a serialized stream. Rest holds the trailing listpack or name, and aliases the
// input.
type Piece struct {
	Kind    byte
	ID      ID       // ID of a block or pending entry, or the last ID of the stream or a group
	Numbers []uint64 // in the order listed above
	Rest    []byte
	scratch [7]uint64
}

// Piece kinds.
const (
	BlockPiece    = 'b'
	StatePiece    = 's'
	GroupPiece    = 'g'
	ConsumerPiece = 'c'
	PendingPiece  = 'p'
	ReleasedPiece = 'n'
	MessagePiece  = 'm'
	WindowPiece   = 'w'
)

// shapes describes each piece kind: whether it begins with an ID, and how many varints follow.
var shapes = [256]struct {
	id      bool
	numbers int
}{
	BlockPiece:    {true, 0},
	StatePiece:    {true, 7},
	GroupPiece:    {true, 3},
	ConsumerPiece: {false, 2},
	PendingPiece:  {true, 3},
	ReleasedPiece: {true, 1},
	MessagePiece:  {true, 1},
	WindowPiece:   {false, 4},
}

// ErrPiece is returned when a piece of a serialized stream is malformed or out of order.
var ErrPiece = errors.New("stream: malformed record in serialized stream")

// Append appends the encoding of p to dst.
func (p *Piece) Append(dst []byte) []byte {
	dst = append(dst, p.Kind)
	if shapes[p.Kind].id {
		dst = p.ID.AppendBinary(dst)
	}
	for _, n := range p.Numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return append(dst, p.Rest...)
}

// Read decodes b into p. It returns ErrPiece if b is malformed.
func (p *Piece) Read(b []byte) error {
	if len(b) == 0 || shapes[b[0]] == shapes[0] {
		return ErrPiece
	}
	p.Kind = b[0]
	shape := shapes[p.Kind]
	b = b[1:]
	if shape.id {
		if len(b) < Size {
			return ErrPiece
		}
		p.ID = IDOf(b)
		b = b[Size:]
	}
	p.Numbers = p.scratch[:0]
	for range shape.numbers {
		n, size := binary.Uvarint(b)
		if size <= 0 {
			return ErrPiece
		}
		p.Numbers = append(p.Numbers, n)
		b = b[size:]
	}
	p.Rest = b
	return nil
}

// set resets p to the given kind, ID and numbers, and returns p.
func (p *Piece) set(kind byte, id ID, numbers ...uint64) *Piece {
	p.Kind = kind
	p.ID = id
	p.Numbers = append(p.scratch[:0], numbers...)
	p.Rest = nil
	return p
}

// The flags in a stream's form. The remaining bits are twice the number of blocks.
const (
	FormConsumers  = 1       // a group has consumers
	FormIdempotent = 1 << 60 // the stream has an Idempotence
	FormReleased   = 1 << 61 // a group has released entries
)

// BlocksOf returns the number of blocks in a stream's form.
func BlocksOf(form int64) int64 { return form &^ (FormIdempotent | FormReleased) / 2 }

// Form returns the facts that an RDB writer needs before it writes the stream, packed into one number.
func (s *Stream) Form() int64 {
	form := 2 * int64(s.Blocks())
	if s.idempotence != nil {
		form |= FormIdempotent
	}
	for _, g := range s.groups {
		if g.Size() > 0 {
			form |= FormConsumers
		}
		if g.released > 0 {
			form |= FormReleased
		}
	}
	return form
}

// FormOf computes Stream.Form, a summary for RDB writers, from a serialized stream. pieces must hold all records
// that Stream.Pieces emitted.
func FormOf(pieces [][]byte) (form int64) {
	for _, p := range pieces {
		switch {
		case len(p) == 0:
		case p[0] == BlockPiece:
			form += 2
		case p[0] == ConsumerPiece:
			form |= FormConsumers
		case p[0] == ReleasedPiece:
			form |= FormReleased
		case p[0] == MessagePiece, p[0] == WindowPiece:
			form |= FormIdempotent
		}
	}
	return form
}

// Pieces serializes the stream as a sequence of records, called pieces, and calls emit with each. A piece is valid
// only during the call.
func (s *Stream) Pieces(emit func(piece []byte)) {
	v := Visit{stream: s}
	for more := true; more; {
		more = v.Read(math.MaxInt)
		v.Each(emit)
	}
}

// Visit serializes a snapshot of a stream incrementally, a batch of pieces at a time.
type Visit struct {
	stream *Stream
	at     *block // the next block
	count  int    // blocks in the current batch
	left   int    // blocks after the current batch
	group  int    // index of the current group; -1 for the state piece, and len(groups) for the idempotence
	begun  bool
	buf    []byte
	piece  Piece
}

// Visit starts serializing a copy-on-write snapshot of the stream. Later changes to the stream do not affect it.
func (s *Stream) Visit() *Visit { return &Visit{stream: s.Clone()} }

// Len returns the number of records (pieces) in the serialized snapshot.
func (v *Visit) Len() int { return v.stream.Len() }

// Read selects the next batch of the stream for v.Each to serialize, and reports whether more follow. A batch is up
// to n blocks of entries, the stream's metadata, one consumer group, or the idempotent messages.
func (v *Visit) Read(n int) (more bool) {
	if !v.begun {
		v.begun = true
		v.left = v.stream.Blocks()
		v.group = -1
		if v.left > 0 {
			v.at = v.stream.first()
		}
	} else if v.count == 0 {
		v.group++
	}
	v.count = min(n, v.left)
	v.left -= v.count
	return v.count > 0 || v.group+1 < len(v.stream.groups)+min(v.stream.idempotence.pieces(), 1)
}

// Each serializes the batch that Read selected, and calls emit with each resulting record (piece). A piece is valid
// only during the call.
func (v *Visit) Each(emit func(piece []byte)) {
	switch {
	case v.count > 0:
		v.eachBlock(emit)
	case v.group < 0:
		v.state(emit)
	case v.group == len(v.stream.groups):
		v.idempotence(emit)
	default:
		v.eachOf(v.stream.groups[v.group], emit)
	}
}

func (v *Visit) emit(p *Piece, emit func(piece []byte)) {
	v.buf = p.Append(v.buf[:0])
	emit(v.buf)
}

func (v *Visit) eachBlock(emit func(piece []byte)) {
	n := v.count
	v.stream.ascend(v.at.id, func(b *block) bool {
		v.at = b
		if n == 0 {
			return false
		}
		n--
		v.buf = b.appendTo(b.id.AppendBinary(append(v.buf[:0], BlockPiece)))
		emit(v.buf)
		return true
	})
}

func (v *Visit) state(emit func(piece []byte)) {
	s := v.stream
	first, _ := s.First()
	v.emit(v.piece.set(StatePiece, s.state.Last, s.state.MaxDeleted.Ms, s.state.MaxDeleted.Seq, s.state.Added,
		uint64(s.length), first.Ms, first.Seq, uint64(len(s.groups))), emit)
}

func (v *Visit) eachOf(g *Group, emit func(piece []byte)) {
	p := &v.piece
	p.set(GroupPiece, g.Last, uint64(g.Read+1), uint64(g.Pending()), uint64(g.Size())).Rest = []byte(g.Name)
	v.emit(p, emit)
	places := make([]uint64, len(g.consumers))
	for i, c := range g.Consumers() {
		places[c.at] = uint64(i)
		p.set(ConsumerPiece, ID{}, uint64(c.Seen), uint64(c.Active+1)).Rest = []byte(c.Name)
		v.emit(p, emit)
	}
	g.Each(ID{}, func(x Pending) bool {
		if !x.Released() {
			v.emit(p.set(PendingPiece, x.ID, uint64(x.Time), uint64(x.Count), places[x.consumer]), emit)
		}
		return true
	})
	for _, x := range g.ReleasedEntries() {
		v.emit(p.set(ReleasedPiece, x.ID, uint64(x.Count)), emit)
	}
}

// EachEntry calls fn with the undeleted entries in piece, one record of a serialized stream. It returns false if
// the record is not a block of entries.
func EachEntry(piece []byte, fn func(e *Entry)) bool {
	if piece[0] != BlockPiece {
		return false
	}
	if b, reason := parseBlock(IDOf(piece[1:]), piece[1+Size:]); reason == "" {
		b.each(ID{}, func(e *entry) bool {
			fn(&e.Entry)
			return true
		})
	}
	return true
}

// Info summarizes a block.
type Info struct {
	ID    ID // the block's ID
	First ID // ID of the first live entry
	Last  ID // ID of the last entry, even if it is deleted
	Live  int
}

// Check validates piece, an untrusted serialized block of stream entries, and returns the block's IDs and entry
// count. If the block is malformed, reason describes the problem.
func Check(piece []byte) (i Info, reason string) {
	b, reason := parseBlock(IDOf(piece[1:]), piece[1+Size:])
	if reason != "" {
		return i, reason
	}
	i = Info{ID: b.id, Last: b.last, Live: int(b.live)}
	b.each(ID{}, func(e *entry) bool {
		i.First = e.ID
		return false
	})
	return i, ""
}

// AddPiece adds b, the next record of a serialized stream, to the stream being deserialized. The input is
// untrusted: AddPiece returns ErrPiece if b is malformed or inconsistent with the earlier records.
func (s *Stream) AddPiece(b []byte) error {
	var p Piece
	if err := p.Read(b); err != nil {
		return err
	}
	ok := false
	switch p.Kind {
	case BlockPiece:
		ok = s.addBlock(&p)
	case StatePiece:
		ok = s.addState(&p)
	case GroupPiece:
		ok = s.addGroup(&p)
	case ConsumerPiece:
		ok = s.addConsumer(&p)
	case PendingPiece:
		ok = s.addPending(&p)
	case ReleasedPiece:
		ok = s.addReleased(&p)
	case MessagePiece:
		ok = s.addMessage(&p)
	case WindowPiece:
		ok = s.addWindow(&p)
	}
	if !ok {
		return ErrPiece
	}
	return nil
}

func (s *Stream) addBlock(p *Piece) bool {
	b, reason := parseBlock(p.ID, append([]byte(nil), p.Rest...))
	if reason != "" || s.made || !s.state.Last.Before(b.id) {
		return false
	}
	if b.live > 0 { // trimming in Redis can leave an empty block, which Redis 8.8 refuses to restore
		b.epoch = s.epoch
		s.put(b)
	}
	s.state.Last = b.last
	return true
}

func (s *Stream) addState(p *Piece) bool {
	n := p.Numbers
	if s.made || n[3] != uint64(s.length) || p.ID.Before(s.state.Last) {
		return false
	}
	s.state = State{Last: p.ID, MaxDeleted: ID{n[0], n[1]}, Added: n[2]}
	s.make()
	return true
}

// lastGroup returns the last group in name order, which is the one being deserialized, or nil if there is none.
func (s *Stream) lastGroup() *Group {
	if len(s.groups) == 0 {
		return nil
	}
	return s.groups[len(s.groups)-1]
}

func (s *Stream) addGroup(p *Piece) bool {
	last := s.lastGroup()
	outOfOrder := last != nil && last.Name >= string(p.Rest)
	if !s.made || outOfOrder {
		return false
	}
	s.SetGroup(p.Rest, p.ID, max(int64(p.Numbers[0]-1), Unknown)) // in Redis, the counter can overflow
	return true
}

func (s *Stream) addConsumer(p *Piece) bool {
	g := s.lastGroup()
	if g == nil || g.Consumer(p.Rest) != nil {
		return false
	}
	s.AddConsumer(g, p.Rest, int64(p.Numbers[0]), int64(p.Numbers[1])-1)
	return true
}

func (s *Stream) addPending(p *Piece) bool {
	g := s.lastGroup()
	if g == nil || p.Numbers[2] >= uint64(len(g.consumers)) {
		return false
	}
	if _, had := g.Find(p.ID); had {
		return false
	}
	s.Deliver(g, g.consumers[p.Numbers[2]], Pending{ID: p.ID, Time: int64(p.Numbers[0]), Count: int64(p.Numbers[1])})
	return true
}

func (s *Stream) addReleased(p *Piece) bool {
	g := s.lastGroup()
	if g == nil {
		return false
	}
	if _, had := g.Find(p.ID); had {
		return false
	}
	s.Release(g, p.ID, int64(p.Numbers[0]))
	return true
}
