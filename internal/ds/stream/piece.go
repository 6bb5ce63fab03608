package stream

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

// A stream is taken apart into pieces, each of which begins with a byte that says what it is:
//
//	b  id  listpack                        a block, in order
//	s  State, length, first ID, groups     once, behind all blocks
//	g  last ID, read, pending, consumers, name
//	c  seen, active, name                  a consumer of the last group
//	p  id  time, count, consumer           pending in the last group: consumers count from 0 in their order here
//
// An id has 16 bytes, names go to the end, and other numbers are varints. A stream of the first of them is
// whole in itself.

// Piece is one of them, with its bytes read. What has no room in it stands in Rest, which is
// borrowed: a listpack, or a name.
type Piece struct {
	Kind    byte
	ID      ID       // of a block or an entry; the last one of a group
	Numbers []uint64 // in the order above
	Rest    []byte
	scratch [7]uint64
}

// What a piece can be.
const (
	BlockPiece    = 'b'
	StatePiece    = 's'
	GroupPiece    = 'g'
	ConsumerPiece = 'c'
	PendingPiece  = 'p'
)

// shapes says how many numbers follow, and whether an ID is before them.
var shapes = [256]struct {
	id      bool
	numbers int
}{
	BlockPiece:    {true, 0},
	StatePiece:    {true, 7},
	GroupPiece:    {true, 3},
	ConsumerPiece: {false, 2},
	PendingPiece:  {true, 3},
}

// ErrPiece is returned for what is no piece of a stream.
var ErrPiece = errors.New("stream: malformed piece")

// Append lays the piece out.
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

// Read reads a piece.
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
		p.ID, b = IDOf(b), b[Size:]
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

// set gives the piece other numbers.
func (p *Piece) set(kind byte, id ID, numbers ...uint64) *Piece {
	p.Kind, p.ID, p.Numbers, p.Rest = kind, id, append(p.scratch[:0], numbers...), nil
	return p
}

// Form is what dump files have to know before the pieces: how many blocks there are, twice, and one
// more if there are consumers.
func (s *Stream) Form() int64 {
	form := 2 * int64(s.Blocks())
	if slices.ContainsFunc(s.groups, func(g *Group) bool { return g.Size() > 0 }) {
		form++
	}
	return form
}

// FormOf is the form of a stream whose pieces are all there.
func FormOf(pieces [][]byte) (form int64) {
	for _, p := range pieces {
		switch {
		case len(p) == 0:
		case p[0] == BlockPiece:
			form += 2
		case p[0] == ConsumerPiece:
			form |= 1
		}
	}
	return form
}

// Pieces calls emit with all pieces, each borrowed for the call.
func (s *Stream) Pieces(emit func(piece []byte)) {
	v := Visit{s: s}
	for more := true; more; {
		more = v.Read(math.MaxInt)
		v.Each(emit)
	}
}

// Visit takes a copy of a stream apart, some pieces at a time.
type Visit struct {
	s     *Stream
	at    *block // the next one
	n     int    // blocks to be handed on now
	left  int    // and later
	group int    // the next one, -1 before what is behind the blocks
	begun bool
	buf   []byte
	piece Piece
}

// Visit begins to read the stream as it is now, whatever becomes of it.
func (s *Stream) Visit() *Visit { return &Visit{s: s.Clone()} }

// Len is how many pieces there are.
func (v *Visit) Len() int { return v.s.Len() }

// Read takes the next pieces, some n, and reports whether more follow.
func (v *Visit) Read(n int) (more bool) {
	if !v.begun {
		v.begun, v.left, v.group = true, v.s.Blocks(), -1
		if v.left > 0 {
			v.at = v.s.first()
		}
	} else if v.n == 0 {
		v.group++
	}
	v.n = min(n, v.left)
	v.left -= v.n
	return v.n > 0 || v.group+1 < len(v.s.groups)
}

// Each calls emit with them. They are borrowed for the call.
func (v *Visit) Each(emit func(piece []byte)) {
	switch {
	case v.n > 0:
		v.eachBlock(emit)
	case v.group < 0:
		v.state(emit)
	default:
		v.eachOf(v.s.groups[v.group], emit)
	}
}

func (v *Visit) emit(p *Piece, emit func(piece []byte)) {
	v.buf = p.Append(v.buf[:0])
	emit(v.buf)
}

func (v *Visit) eachBlock(emit func(piece []byte)) {
	n := v.n
	v.s.ascend(v.at.id, func(b *block) bool {
		if v.at = b; n == 0 {
			return false
		}
		n--
		v.buf = b.appendTo(b.id.AppendBinary(append(v.buf[:0], BlockPiece)))
		emit(v.buf)
		return true
	})
}

func (v *Visit) state(emit func(piece []byte)) {
	s := v.s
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
		v.emit(p.set(PendingPiece, x.ID, uint64(x.Time), uint64(x.Count), places[x.consumer]), emit)
		return true
	})
}

// EachEntry calls fn with the entries of a piece that is a block. It reports false for another one.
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

// Info is what a block says of itself.
type Info struct {
	ID    ID // its own
	First ID // of the first entry that is not deleted
	Last  ID // of the last one, deleted or not
	Live  int
}

// Check reads a piece that is a block, whose bytes need not be believed, and says why it is none.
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

// AddPiece puts a piece to those that came before it. It returns ErrPiece for one that cannot
// be: nothing is believed that a block or another piece says itself.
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
	b.epoch = s.epoch
	s.put(b)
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

// lastGroup is the group that came last, nil if there is none.
func (s *Stream) lastGroup() *Group {
	if len(s.groups) == 0 {
		return nil
	}
	return s.groups[len(s.groups)-1]
}

func (s *Stream) addGroup(p *Piece) bool {
	last := s.lastGroup()
	if !s.made || last != nil && last.Name >= string(p.Rest) || p.Numbers[0] > math.MaxInt64+1 {
		return false
	}
	s.SetGroup(p.Rest, p.ID, int64(p.Numbers[0]-1))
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
