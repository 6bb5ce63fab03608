package effect

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// ChunkTarget is the target size of a chunk in bytes. A chunk is larger only if a single element requires it.
const ChunkTarget = 64 << 10

// MaxReuse is the capacity of the largest chunk buffer that is reused. A buffer that grew beyond it to hold a long
// element is left to the garbage collector.
const MaxReuse = 4 * ChunkTarget

// KeyInfo holds the metadata of a key in a snapshot.
type KeyInfo struct {
	DB       int
	Key      []byte
	Kind     int64
	Deadline int64 // expiration time in Unix milliseconds; 0 for none
	Form     int64 // the flags of StringPut or Replace
	Len      int64 // number of elements, length of a string in bytes, or Open
}

// Chunks encodes keys as the effects that create them, in chunks of about 64 KiB:
//
//	chunk   | StringPut a | StringPut b | Build c ... | Build d, first elements |
//	chunk   | Extend d, more elements                                            |
//	chunk   | Extend d, the last elements | StringPut e | ...
//
// A chunk names every key it affects, so it can be decoded on its own, but chunks must be applied in order. Build
// gives the type of the key and its total number of elements. A string passed as several elements is built from
// those pieces. An element longer than ChunkTarget gets a chunk of its own.
type Chunks struct {
	// Emit receives each finished chunk and the number of keys that start in it. The effects slice is valid only
	// during the call, unless Emit calls SetBuffer.
	Emit func(keys int, effects []byte) error

	buf  []byte
	keys int // number of keys that start in buf

	info  KeyInfo
	key   []byte
	begun bool // the current key's first effect has been written
	spans bool // the current key has more than one effect
	done  int64

	open  bool // buf ends with an effect of the current key that can take more elements
	blobs int  // number of blobs in the open effect
	at    int  // offset in buf of the open effect's blob count
	width int  // bytes reserved for the blob count
}

// Key starts encoding the key that m describes; later calls to Element add to it. Nothing is written for the key
// until its first element is added.
func (c *Chunks) Key(m KeyInfo) {
	c.end()
	c.key = append(c.key[:0], m.Key...)
	c.info = m
	c.info.Key = c.key
	c.begun = false
	c.spans = false
	c.done = 0
}

// Element adds one element to the key last passed to c.Key. parts holds the element's byte strings, such as a hash
// field and its value, in the format of a Replace effect.
func (c *Chunks) Element(parts ...[]byte) error {
	if c.info.Kind == Hash && isZero(parts[2]) {
		parts[2] = nil // saves eight bytes for each field without a TTL
	}
	n := len(c.key)
	for _, p := range parts {
		n += len(p)
	}
	if len(c.buf) > 0 && len(c.buf)+n > ChunkTarget {
		if err := c.Flush(); err != nil {
			return err
		}
	}
	if c.info.Kind == String && c.info.Len == int64(len(parts[0])) {
		c.keys++
		c.buf = Append(c.buf, false, StringPut, c.info.DB, c.key, []int64{c.info.Deadline, c.info.Form}, parts)
		return nil
	}
	if !c.open {
		c.begin(len(parts))
	}
	for _, p := range parts {
		c.buf = binary.AppendUvarint(c.buf, uint64(len(p)))
		c.buf = append(c.buf, p...)
	}
	c.blobs += len(parts)
	c.done++
	return nil
}

// Library adds a function library. It must be called between keys.
func (c *Chunks) Library(name, source []byte) error {
	c.end()
	if len(c.buf) > 0 && len(c.buf)+len(name)+len(source) > ChunkTarget {
		if err := c.Flush(); err != nil {
			return err
		}
	}
	c.buf = Append(c.buf, false, Library, 0, name, nil, [][]byte{source})
	return nil
}

func isZero(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}

// begin starts an effect for the key being encoded: Build for its first elements, or Extend for later ones. It
// writes the header and reserves space for the count of blobs (byte strings). The parameter each is the number of
// blobs in the first element.
func (c *Chunks) begin(each int) {
	c.open = true
	c.blobs = 0
	c.width = maxWidth
	if c.info.Len != Open {
		c.width = min(width(uint64(each)*uint64(c.info.Len-c.done)), maxWidth)
	}
	if c.begun {
		c.spans = true
		c.buf = Append(c.buf, false, Extend, c.info.DB, c.key, nil, nil)
	} else {
		c.begun = true
		c.keys++
		c.buf = Append(c.buf, false, Build, c.info.DB, c.key, []int64{c.info.Kind, c.info.Deadline, c.info.Form, c.info.Len}, nil)
	}
	c.at = len(c.buf) - 1 // Append wrote a blob count of zero here
	for range c.width - 1 {
		c.buf = append(c.buf, 0)
	}
}

// maxWidth is the most bytes reserved for a blob count. Every blob takes at least one byte, so it is enough unless
// a single element has more blobs than a chunk has bytes.
const maxWidth = 3

// width returns the length in bytes of n encoded as a varint.
func width(n uint64) int { return max(bits.Len64(n)+6, 7) / 7 }

// end finishes the effect being written, if any, by filling in its count of blobs (byte strings). The space for
// that varint was reserved before the count was known. If the count needs fewer bytes, end pads it to fill the
// space, and if it needs more, end enlarges the space.
func (c *Chunks) end() {
	if !c.open {
		return
	}
	c.open = false
	if more := width(uint64(c.blobs)) - c.width; more > 0 { // some elements have more parts than the first
		c.buf = slices.Insert(c.buf, c.at, make([]byte, more)...)
		c.width += more
	}
	n := c.blobs
	for i := range c.width {
		c.buf[c.at+i] = byte(n&0x7f) | 0x80
		n >>= 7
	}
	c.buf[c.at+c.width-1] &^= 0x80
}

// Begun reports whether anything has been written for the key last passed to c.Key. It is false until the key's
// first element has been added.
func (c *Chunks) Begun() bool { return c.begun }

// Spans reports whether the key being encoded started in an earlier output chunk, and so has more than one effect.
func (c *Chunks) Spans() bool { return c.spans }

// Close writes the end marker of a key whose number of elements was not known in advance (KeyInfo.Len is Open). The
// key must have at least one element.
func (c *Chunks) Close() {
	c.end()
	c.buf = Append(c.buf, false, Extend, c.info.DB, c.key, nil, nil)
}

// Flush passes the buffered effects to c.Emit as one chunk. It does nothing if the buffer is empty.
func (c *Chunks) Flush() error {
	if len(c.buf) == 0 {
		return nil
	}
	c.end()
	keys := c.keys
	buf := c.buf
	c.keys = 0
	c.buf = c.buf[:0]
	if cap(c.buf) > MaxReuse {
		c.buf = nil
	}
	return c.Emit(keys, buf)
}

// SetBuffer makes c write the next chunk into buf. The caller takes ownership of the bytes last passed to Emit.
func (c *Chunks) SetBuffer(buf []byte) { c.buf = buf }

// Buffer returns the empty buffer that c would use after Flush, for another Chunks. c must not be used afterwards.
func (c *Chunks) Buffer() []byte { return c.buf }
