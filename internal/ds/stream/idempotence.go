package stream

import (
	"cmp"
	"maps"
	"math"
	"strings"
	"unsafe"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// A Window limits the idempotent IDs that a stream remembers. Redis: XCFGSET.
type Window struct {
	Duration int64 // seconds, counted from the time in the entry's ID
	Size     int64 // IDs per producer
}

// DefaultWindow returns Redis's default window.
func DefaultWindow() Window { return Window{100, 100} }

// MaxWindow returns the largest values of a window.
func MaxWindow() Window { return Window{86400, 10000} }

// Valid reports whether both limits are between 1 and their maximum.
func (w Window) Valid() bool {
	return w.Duration >= 1 && w.Duration <= MaxWindow().Duration && w.Size >= 1 && w.Size <= MaxWindow().Size
}

// Start returns the time of the oldest entry ID that is inside the window at the time now. Both are in Unix
// milliseconds.
func (w Window) Start(now int64) uint64 { return uint64(max(now-1000*w.Duration+1, 0)) }

// A Message records that a producer has added an entry under an idempotent ID. It is immutable.
type Message struct {
	Producer, IID string
	ID            ID
}

func (m *Message) bytes() int64 {
	const slots = 3 * 3 * pointerSize // in three trees, whose nodes are often less than half full
	return int64(unsafe.Sizeof(*m)) + slots + nameSize(m.Producer) + nameSize(m.IID)
}

// Idempotence is the state with which XADD recognizes retries. A stream has none until it is first used. It must be
// modified only through the methods of its Stream, apart from Duplicates.
type Idempotence struct {
	Window
	// Added and Duplicates count the messages that were recorded and the retries that were recognized. They are
	// statistics, which may differ between replicas.
	Added, Duplicates uint64

	byIID      btreeref.Ref[*Message] // by producer and idempotent ID
	byProducer btreeref.Ref[*Message] // by producer and entry ID, to enforce Size
	byAge      btreeref.Ref[*Message] // by entry ID, to enforce Duration
	counts     map[string]int64       // messages per producer
	messages   int
	heap       int64 // memory of the messages
}

func compareIIDs(a, b *Message) int {
	return cmp.Or(strings.Compare(a.Producer, b.Producer), strings.Compare(a.IID, b.IID))
}

func olderMessage(a, b *Message) bool {
	return a.ID.Before(b.ID) || (a.ID == b.ID && compareIIDs(a, b) < 0)
}

// NewIdempotence returns a state that has the window w and no messages.
func NewIdempotence(w Window) *Idempotence {
	return &Idempotence{
		Window: w,
		byIID:  treeOf(func(a, b *Message) bool { return compareIIDs(a, b) < 0 }),
		byProducer: treeOf(func(a, b *Message) bool {
			return a.Producer < b.Producer || (a.Producer == b.Producer && olderMessage(a, b))
		}),
		byAge:  treeOf(olderMessage),
		counts: map[string]int64{},
	}
}

func (d *Idempotence) trees() [3]*btreeref.Ref[*Message] {
	return [...]*btreeref.Ref[*Message]{&d.byIID, &d.byProducer, &d.byAge}
}

// clone returns a copy of d, which may be nil. O(producers).
func (d *Idempotence) clone() *Idempotence {
	if d == nil {
		return nil
	}
	c := *d
	for _, t := range c.trees() {
		*t = btreeref.To(btreeref.Get(*t).Clone())
	}
	c.counts = maps.Clone(d.counts)
	return &c
}

// Bytes returns the heap memory of d, which may be nil.
func (d *Idempotence) Bytes() int64 {
	if d == nil {
		return 0
	}
	return int64(unsafe.Sizeof(*d)) + 3*treeSize + max(namesSize, int64(len(d.counts))*nameSlotSize) + d.heap
}

// pieces returns the number of records that d, which may be nil, occupies in the serialized stream.
func (d *Idempotence) pieces() int {
	if d == nil {
		return 0
	}
	return 1 + d.messages
}

// Find returns the message with the given producer and idempotent ID, or nil. The message may be older than the
// window. d may be nil.
//
//go:noinline
func (d *Idempotence) Find(producer, iid []byte) *Message {
	if d == nil {
		return nil
	}
	m, _ := btreeref.Get(d.byIID).Get(&Message{Producer: string(producer), IID: string(iid)})
	return m
}

// Each calls fn with all messages, ordered by producer and entry ID.
//
//go:noinline
func (d *Idempotence) Each(fn func(m *Message)) {
	btreeref.Get(d.byProducer).Ascend(func(m *Message) bool {
		fn(m)
		return true
	})
}

// eachBefore calls fn with the messages whose entry ID has a time before start.
func (d *Idempotence) eachBefore(start uint64, fn func(m *Message)) {
	btreeref.Get(d.byAge).AscendLessThan(&Message{ID: ID{Ms: start}}, func(m *Message) bool {
		fn(m)
		return true
	})
}

// Tracked returns the number of producers and messages that are inside the window at the time now, in Unix
// milliseconds. O(older messages).
func (d *Idempotence) Tracked(now int64) (producers, messages int) {
	producers = len(d.counts)
	messages = d.messages
	expired := map[string]int64{}
	d.eachBefore(d.Start(now), func(m *Message) {
		messages--
		expired[m.Producer]++
		if expired[m.Producer] == d.counts[m.Producer] {
			producers--
		}
	})
	return producers, messages
}

func (d *Idempotence) add(m *Message) {
	for _, t := range d.trees() {
		btreeref.Get(*t).ReplaceOrInsert(m)
	}
	d.counts[m.Producer]++
	d.messages++
	d.heap += m.bytes()
}

func (d *Idempotence) remove(m *Message) {
	for _, t := range d.trees() {
		btreeref.Get(*t).Delete(m)
	}
	d.counts[m.Producer]--
	if d.counts[m.Producer] == 0 {
		delete(d.counts, m.Producer)
	}
	d.messages--
	d.heap -= m.bytes()
}

// oldestOf returns the first message of a producer that has at least one.
func (d *Idempotence) oldestOf(producer string) (oldest *Message) {
	btreeref.Get(d.byProducer).AscendGreaterOrEqual(&Message{Producer: producer}, func(m *Message) bool {
		oldest = m
		return false
	})
	return oldest
}

// Idempotence returns the state of idempotent production, or nil if the stream has none.
func (s *Stream) Idempotence() *Idempotence { return s.idempotence }

// SetIdempotence replaces the state of idempotent production with d, which may be nil.
func (s *Stream) SetIdempotence(d *Idempotence) { s.idempotence = d }

// Remember records m in a stream that has an Idempotence. To make room, it removes the messages whose entry ID has a
// time before start, any message with the same idempotent ID, and the producer's oldest messages beyond the window's
// size. It returns the removed messages.
func (s *Stream) Remember(m *Message, start uint64) (removed []*Message) {
	d := s.idempotence
	d.eachBefore(start, func(old *Message) { removed = append(removed, old) })
	if old, ok := btreeref.Get(d.byIID).Get(m); ok && old.ID.Ms >= start {
		removed = append(removed, old)
	}
	for _, old := range removed {
		d.remove(old)
	}
	for d.counts[m.Producer] >= d.Size {
		removed = append(removed, d.oldestOf(m.Producer))
		d.remove(removed[len(removed)-1])
	}
	d.add(m)
	d.Added++
	return removed
}

// Forget reverts the last call of Remember, which was given m and returned removed.
func (s *Stream) Forget(m *Message, removed []*Message) {
	d := s.idempotence
	d.remove(m)
	d.Added--
	for _, old := range removed {
		d.add(old)
	}
}

// MessageOf returns the message in p, which must be a MessagePiece. ok is false if the piece is malformed.
func MessageOf(p *Piece) (m *Message, ok bool) {
	n := p.Numbers[0]
	if n > uint64(len(p.Rest)) {
		return nil, false
	}
	return &Message{string(p.Rest[:n]), string(p.Rest[n:]), p.ID}, true
}

// WindowOf returns the window in p, which must be a WindowPiece.
func WindowOf(p *Piece) Window {
	return Window{int64(min(p.Numbers[0], math.MaxInt64)), int64(min(p.Numbers[1], math.MaxInt64))}
}

func (v *Visit) idempotence(emit func(piece []byte)) {
	d := v.stream.idempotence
	p := &v.piece
	var names []byte
	d.Each(func(m *Message) {
		names = append(append(names[:0], m.Producer...), m.IID...)
		p.set(MessagePiece, m.ID, uint64(len(m.Producer))).Rest = names
		v.emit(p, emit)
	})
	v.emit(p.set(WindowPiece, ID{}, uint64(d.Duration), uint64(d.Size), d.Added, d.Duplicates), emit)
}

// loadingIdempotence returns the state of a stream that is being deserialized, after creating it if necessary.
func (s *Stream) loadingIdempotence() *Idempotence {
	if s.idempotence == nil {
		s.idempotence = NewIdempotence(DefaultWindow())
	}
	return s.idempotence
}

func (s *Stream) addMessage(p *Piece) bool {
	m, ok := MessageOf(p)
	if !ok || !s.made || btreeref.Get(s.loadingIdempotence().byIID).Has(m) {
		return false
	}
	s.idempotence.add(m)
	return true
}

func (s *Stream) addWindow(p *Piece) bool {
	w := WindowOf(p)
	if !s.made || !w.Valid() {
		return false
	}
	d := s.loadingIdempotence()
	d.Window = w
	d.Added = p.Numbers[2]
	d.Duplicates = p.Numbers[3]
	return true
}
