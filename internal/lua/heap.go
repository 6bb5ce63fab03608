package lua

import "unsafe"

// DefaultMemory is how much memory a script may hold, in bytes.
const DefaultMemory = 1 << 30

// heap counts the memory that a script asks for. Go's collector takes back what is not used
// any more, and tells nobody; so now and then what the script still holds is weighed.
type heap struct {
	in    *Interp
	used  int // what was held when it was weighed, and what was asked for since
	next  int // weigh when so much is used
	limit int
	epoch uint32
}

// weighEvery is how much a script asks for before it is weighed, unless its limit is low.
const weighEvery = 64 << 20

// SetMemory limits what a script may hold, in bytes: one that holds a quarter more fails. What
// is held is known roughly. The limit is DefaultMemory at first.
func (in *Interp) SetMemory(limit int) { in.heap.limit = limit }

func (h *heap) reset() { h.used, h.next = 0, min(weighEvery, h.limit) }

// charge counts memory before it is taken.
func (h *heap) charge(n int) {
	if h.used += n; h.used > h.next {
		h.weigh(n)
	}
}

// weigh finds out what is held, and fails if n bytes more are too many.
func (h *heap) weigh(n int) {
	h.epoch++
	s := &scale{epoch: h.epoch, big: map[*str]bool{}}
	s.addTable(h.in.keys)
	s.addTable(h.in.argv)
	s.addAll(h.in.pinned)
	s.addStack(&h.in.stack)
	for _, t := range h.in.threads {
		s.addStack(&t.stack)
	}
	s.finish()
	h.used = s.bytes + n
	h.next = h.used + max(min(h.used, h.limit-h.used), min(weighEvery, h.limit/4))
	if h.used > h.limit {
		h.used = s.bytes
		h.in.throw(text(newStr("not enough memory")))
	}
}

// scale adds up the memory of values and of all that they lead to.
type scale struct {
	epoch uint32
	bytes int
	todo  []value       // tables and functions whose contents are not added yet
	big   map[*str]bool // strings that are added: each counts once, if it is large
}

// Sizes, of which those of strings and functions are rough.
const (
	valueSize    = int(unsafe.Sizeof(value{}))
	tableSize    = int(unsafe.Sizeof(table{}))
	textSize     = 32
	functionSize = 64
)

func (s *scale) add(v value) {
	switch v.n {
	case kindString:
		if t := v.str(); len(t.s) < 2*textSize {
			s.bytes += textSize
		} else if !s.big[t] {
			s.big[t] = true
			s.bytes += textSize + len(t.s)
		}
	case kindTable:
		s.addTable(v.table())
	case kindFunction:
		s.addFunction(v.fn())
	case kindCell:
		s.add(*v.cell())
	}
}

func (s *scale) addTable(t *table) {
	if t != nil && !t.readOnly && t.seen != s.epoch {
		t.seen = s.epoch
		s.todo = append(s.todo, tableOf(t))
	}
}

func (s *scale) addFunction(f *function) {
	if s.bytes += functionSize; f != nil && len(f.ups) > 0 && f.seen != s.epoch {
		f.seen = s.epoch
		s.todo = append(s.todo, funcOf(f))
	}
}

func (s *scale) addAll(list []value) {
	s.bytes += len(list) * valueSize
	for _, v := range list {
		s.add(v)
	}
}

func (s *scale) addStack(t *stack) {
	if t.thread != nil {
		s.bytes += t.peak
	} else {
		s.bytes += t.weight
	}
	for _, c := range t.chunks {
		s.bytes += len(c) * valueSize
	}
	for f := t.frame; f != nil; f = f.prev {
		s.bytes += frameSize
		s.addFunction(f.fn)
		s.addAll(f.r)
		s.addAll(f.more)
	}
}

// finish adds what the tables and functions hold.
func (s *scale) finish() {
	for len(s.todo) > 0 {
		v := s.todo[len(s.todo)-1]
		s.todo = s.todo[:len(s.todo)-1]
		if v.n == kindFunction {
			for _, up := range v.fn().ups {
				s.add(*up)
			}
			continue
		}
		t := v.table()
		s.bytes += tableSize + len(t.nodes)*nodeSize
		s.addTable(t.meta)
		s.addAll(t.array)
		for i := range t.nodes {
			s.add(t.nodes[i].key)
			s.add(t.nodes[i].val)
		}
	}
}

func (in *Interp) newTable(array, hash int) *table {
	t := &table{heap: in.heap}
	in.heap.charge(tableSize)
	if array > 0 || hash > 0 {
		t.resize(array, hash)
	}
	return t
}

// text makes a string.
func (in *Interp) text(s string) value {
	in.heap.charge(textSize + len(s))
	return text(&str{s: s})
}

// maxString is how long a string may be: the most that a value of Redis has.
const maxString = 512 << 20

// fits fails if a string that is being made is too long.
func (in *Interp) fits(size int) {
	if size > min(maxString, in.heap.limit) {
		in.fail("resulting string too large")
	}
}

// stringOf is a string in the memory of b, which is not used any more.
func stringOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// pin counts v as held by the script although no register or table refers to it.
func (in *Interp) pin(v value) { in.pinned = append(in.pinned, v) }
