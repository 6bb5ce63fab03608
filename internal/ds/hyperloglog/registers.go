package hyperloglog

import "encoding/binary"

// Registers are those of several sketches put together: each is the highest of theirs.
type Registers struct {
	words [Count / 8]uint64 // a byte for each, the first the lowest
	dense bool              // one of the sketches was
}

// Merge adds the registers of a sketch.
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

// maxBytes has the higher byte of each pair; all are less than 128.
func maxBytes(a, b uint64) uint64 {
	const tops = 0x8080808080808080
	isA := (a | tops - b) & tops // where a is not lower
	mask := isA - isA>>7 | isA
	return a&mask | b&^mask
}

// Into raises the registers of a sketch, and says that its estimate is out of date. The
// sketch is returned, in other memory if it has grown; it becomes dense if one of the others was, or
// if it would be longer than the limit.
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

// pack writes the highest registers in the dense form.
func (r *Registers) pack(b []byte) {
	for i, w := range r.words {
		six := b[i*width:]
		w = gather(maxBytes(w, spread(six)))
		binary.LittleEndian.PutUint32(six, uint32(w))
		binary.LittleEndian.PutUint16(six[4:], uint16(w>>32))
	}
}

// Count estimates how many elements the sketches have had together.
func (r *Registers) Count() uint64 {
	var h histogram
	for _, w := range r.words {
		h.add(w)
	}
	return h.estimate()
}
