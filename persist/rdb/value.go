package rdb

import "github.com/residedb/reside/internal/effect"

// sink is where keys go: effect.Chunks, the value of a payload, or nowhere.
type sink interface {
	Key(effect.KeyInfo)
	Element(parts ...[]byte) error
	Begun() bool // the key has an element
	Close()      // ends a key that was begun as effect.Open
}

// discard is the sink of what is left out.
type discard struct{}

func (discard) Key(effect.KeyInfo)      {}
func (discard) Element(...[]byte) error { return nil }
func (discard) Begun() bool             { return false }
func (discard) Close()                  {}

// layout is how a value stands in a file.
type layout interface {
	// begin reads how long a value is, and tells the sink of the key. One that has no end to
	// be waited for is read at once.
	begin(v *value)
	// step reads some of what is left.
	step(v *value)
}

// value is one that is being read, some elements at each step, so that what is gathered
// of a big one is no more than a chunk.
type value struct {
	in        *input
	layout    layout
	made      effect.KeyInfo
	to        sink
	left      uint64 // elements, nodes of a quicklist, or bytes of a string
	minExpiry int64  // what deadlines of fields are counted from

	parts  [3][]byte
	first  []byte // the bytes of parts[0]
	second []byte // and of parts[1], where something stands behind them
	number [8]byte
	empty  bool // there was nothing in it
	stream streamRead
}

// stepElements is how many elements a step reads at most, and stepBytes how many bytes, but
// for one that is longer.
const (
	stepElements = 256
	stepBytes    = 64 << 10
)

// begin begins to read a value.
func (v *value) begin(in *input, how *reading, made effect.KeyInfo, to sink) {
	v.in, v.layout, v.made, v.to, v.left, v.empty = in, how.layout, made, to, 0, false
	v.made.Kind, v.made.Form = how.kind, 0
	v.layout.begin(v)
}

// step reads on, and reports whether there is more.
func (v *value) step() (more bool) {
	if v.left > 0 {
		v.layout.step(v)
	}
	return v.left > 0 && v.in.err == nil
}

// key tells the sink of the key, of which so many elements follow.
func (v *value) key(n int64) {
	v.made.Len = n
	v.to.Key(v.made)
}

// put hands an element on.
func (v *value) put(parts ...[]byte) {
	if v.in.err == nil {
		if err := v.to.Element(parts...); err != nil {
			v.in.fail(err)
		}
	}
}

// one hands on an element of one part.
func (v *value) one(b []byte) {
	v.parts[0] = b
	v.put(v.parts[:1]...)
}

// counted is the layout of a collection whose elements stand one behind another, after their
// number. It reads one.
type counted func(v *value)

func (c counted) begin(v *value) {
	v.left = uint64(v.in.size())
	v.key(int64(v.left))
	v.empty = v.left == 0
}

func (c counted) step(v *value) {
	from := v.in.offset()
	for n := min(v.left, stepElements); n > 0 && v.in.offset()-from < stepBytes; n-- {
		c(v)
		if v.in.err != nil {
			return
		}
		v.left--
	}
}

// oneString is for elements that are strings.
func oneString(v *value) { v.one(v.in.str()) }

// packed is the layout of a small collection, which stands in one string. It is read at once,
// and walked twice, as a key has to say first how many elements it has.
type packed struct {
	walk  walk
	words int // that are one element
	// element hands one on. Its value begins at an offset.
	element func(v *value, at int64, words *[3][]byte)
}

func (p packed) begin(v *value) {
	at := v.in.offset()
	b := v.in.str()
	if v.in.err != nil {
		return
	}
	n := 0
	why := p.walk(b, func([]byte) { n++ })
	if why == "" && n%p.words != 0 {
		why = kindName(v.made.Kind) + " has an incomplete element"
	}
	if why != "" {
		v.in.corruptAt(at, why)
		return
	}
	v.key(int64(n / p.words))
	v.empty = n == 0
	p.unpack(v, at, b)
}

func (p packed) step(*value) {}

// unpack hands on what a walk finds.
func (p packed) unpack(v *value, at int64, b []byte) {
	var got [3][]byte
	n := 0
	p.walk(b, func(s []byte) {
		got[n] = s
		if n++; n < p.words || v.in.err != nil {
			n %= p.words
			return
		}
		n = 0
		p.element(v, at, &got)
	})
}

// oneWord is for elements that are strings.
func oneWord(v *value, _ int64, words *[3][]byte) { v.one(words[0]) }
