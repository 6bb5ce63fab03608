package packed

import "encoding/binary"

// Run is a view of consecutive elements of a sequence, valid until the sequence is modified. The elements are
// contiguous, so a caller can split Data by the lengths, without a call or a search per element.
type Run struct {
	Data []byte // the concatenated elements
	lens []byte // their lengths, in reverse order as in the sequence
	wide bool
}

// Run returns a view of the n elements starting at index i.
func (s *Seq) Run(i, n int) Run {
	at := s.offset(i)
	end := at + s.sum(i, i+n)
	mem := s.mem()
	return Run{mem[at:end:end], mem[s.end(i+n):s.end(i)], s.wide}
}

// Len returns the number of elements.
func (r *Run) Len() int {
	if r.wide {
		return len(r.lens) / 4
	}
	return len(r.lens)
}

// Length returns the length of element i.
func (r *Run) Length(i int) int {
	if r.wide {
		return int(binary.LittleEndian.Uint32(r.lens[len(r.lens)-4*(i+1):]))
	}
	return int(r.lens[len(r.lens)-1-i])
}
