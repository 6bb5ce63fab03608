package hyperloglog

import "encoding/binary"

// Registers accumulates the union of several sketches: each register holds the maximum of their values.
type Registers struct {
	words [Count / 8]uint64 // one byte per register, least significant first
	dense bool              // at least one merged sketch was dense
}

// Merge adds the sketch s to the union.
func (r *Registers) Merge(s Sketch) error {
	if s.IsSparse() {
		return s.each(func(rank uint8, first, n int) {
			for i := first; rank > 0 && i < first+n; i++ {
				r.raise(i, rank)
			}
		})
	}
	r.dense = true
	b := s[headerSize:]
	for i := range r.words {
		r.words[i] = maxBytes(r.words[i], spread(b[i*width:]))
	}
	return nil
}

func (r *Registers) raise(i int, rank uint8) {
	shift := i % 8 * 8
	if w := &r.words[i/8]; uint8(*w>>shift) < rank {
		*w = *w&^(0xff<<shift) | uint64(rank)<<shift
	}
}

// maxBytes returns the bytewise maximum of a and b. All bytes must be less than 128.
func maxBytes(a, b uint64) uint64 {
	const tops = 0x8080808080808080
	isA := (a | tops - b) & tops // high bit set in each byte where a >= b
	mask := isA - isA>>7 | isA
	return a&mask | b&^mask
}

// Into merges r into s and marks the cached estimate of s as stale. Like append, it returns the sketch, which may
// have been reallocated. The result is dense if any input was dense, or if it would exceed limit bytes.
func (r *Registers) Into(s Sketch, limit int) (_ Sketch, err error) {
	if r.dense && s.IsSparse() {
		if s, err = s.Dense(); err != nil {
			return nil, err
		}
	}
	for i := 0; i < Count && s.IsSparse(); i++ {
		if rank := uint8(r.words[i/8] >> (i % 8 * 8)); rank > 0 {
			if s, _, err = s.raise(i, rank, limit); err != nil {
				return nil, err
			}
		}
	}
	if !s.IsSparse() {
		r.pack(s[headerSize:])
	}
	s.Invalidate()
	return s, nil
}

// pack merges r into the dense registers b, keeping the maximum of each register.
func (r *Registers) pack(b []byte) {
	for i, w := range r.words {
		six := b[i*width:]
		w = gather(maxBytes(w, spread(six)))
		binary.LittleEndian.PutUint32(six, uint32(w))
		binary.LittleEndian.PutUint16(six[4:], uint16(w>>32))
	}
}

// Count returns the estimated cardinality of the union.
func (r *Registers) Count() uint64 {
	var h histogram
	for _, w := range r.words {
		h.add(w)
	}
	return h.estimate()
}
