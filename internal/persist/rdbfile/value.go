package rdbfile

import "github.com/residedb/reside/internal/effect"

// sink receives decoded keys. It is implemented by effect.Chunks, collector and discard.
type sink interface {
	Key(effect.KeyInfo)
	Element(parts ...[]byte) error
	Begun() bool // reports whether the key has an element
	Close()      // ends a key that was begun as effect.Open
}

// discard is the sink for keys that are omitted.
type discard struct{}

func (discard) Key(effect.KeyInfo)      {}
func (discard) Element(...[]byte) error { return nil }
func (discard) Begun() bool             { return false }
func (discard) Close()                  {}

// layout decodes one RDB encoding of a value.
type layout interface {
	// begin reads the length of the value and announces the key to the sink. It reads a small or packed value in
	// full.
	begin(v *value)
	// step reads the next portion of the value.
	step(v *value)
}

// value is the state of the value being read. Values are read a few elements at a time, so that no more than a
// chunk of a large value is buffered.
type value struct {
	in        *input
	layout    layout
	made      effect.KeyInfo
	to        sink
	left      uint64 // remaining elements, quicklist nodes or string bytes
	minExpiry int64  // base time for field expiration times

	parts    [3][]byte
	first    []byte // backing buffer of parts[0]
	second   []byte // backing buffer of parts[1], if more input follows it
	number   [8]byte
	empty    bool // the collection had no elements
	stream   streamRead
	pages    [][]byte // of a Bloom filter
	bits     []byte   // the rest of a bitmap
	template template // the remaining field names of a hash

	// unsupported describes the value if begin has skipped it without announcing the key.
	unsupported string
}

// stepElements and stepBytes limit how much one step reads. A single element may exceed stepBytes.
const (
	stepElements = 256
	stepBytes    = 64 << 10
)

// begin starts reading a value from the input with the given decoder. The key, which info describes, and its
// elements are sent to dst.
func (v *value) begin(in *input, decoder *reading, info effect.KeyInfo, dst sink) {
	v.in = in
	v.layout = decoder.layout
	v.made = info
	v.to = dst
	v.left = 0
	v.empty = false
	v.made.Kind = decoder.kind
	v.made.Form = 0
	v.unsupported = ""
	v.layout.begin(v)
}

// step reads the next portion of the value and reports whether more remains.
func (v *value) step() (more bool) {
	if v.left > 0 {
		v.layout.step(v)
	}
	return v.left > 0 && v.in.err == nil
}

// key tells v's destination that a new key begins. n is the key's number of elements, its length in bytes if it is
// a string, or effect.Open if the number is not known yet.
func (v *value) key(n int64) {
	v.made.Len = n
	v.to.Key(v.made)
}

// put passes one decoded element, such as a hash field and its value, to v's destination. It does nothing after a
// read error.
func (v *value) put(parts ...[]byte) {
	if v.in.err == nil {
		if err := v.to.Element(parts...); err != nil {
			v.in.fail(err)
		}
	}
}

// one passes b to v's destination as an element that consists of a single string.
func (v *value) one(b []byte) {
	v.parts[0] = b
	v.put(v.parts[:1]...)
}

// counted is the layout of a collection that is stored as a count followed by its elements. The function reads one
// element.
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

// oneString reads and emits an element that consists of a single string.
func oneString(v *value) { v.one(v.in.str()) }

// packed is the layout of a small collection that is stored in a single string. The string is read in full and
// walked twice, because the sink needs the element count first.
type packed struct {
	walk  walk
	words int // packed entries per element
	// element emits one element. at is the offset of the packed string, for errors.
	element func(v *value, at int64, words *[3][]byte)
}

func (p packed) begin(v *value) {
	at := v.in.offset()
	p.decode(v, at, v.in.str())
}

// decode announces the key and emits the elements of the packed string b. at is the offset of b, for errors.
func (p packed) decode(v *value, at int64, b []byte) {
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

// unpack decodes b, a small collection packed into one string, and passes its elements to v's destination. The
// parameter at is the file offset of b, for errors.
func (p packed) unpack(v *value, at int64, b []byte) {
	var got [3][]byte
	n := 0
	p.walk(b, func(s []byte) {
		got[n] = s
		n++
		if n < p.words || v.in.err != nil {
			n %= p.words
			return
		}
		n = 0
		p.element(v, at, &got)
	})
}

// oneWord emits an element of a packed collection that consists of a single string.
func oneWord(v *value, _ int64, words *[3][]byte) { v.one(words[0]) }
