package hyperloglog

import "slices"

// Limits of the sparse encoding.
const (
	maxRank = 32 // highest value of a sparse register
	maxSame = 4  // registers in a VAL run
	maxZero = 64 // registers in a ZERO run
)

// run decodes the first run in b, which represents n registers with the value rank. size is its length in bytes, or
// 0 if b is truncated.
func run(b []byte) (rank uint8, n, size int) {
	switch c := b[0]; {
	case c >= 0x80:
		return c>>2&31 + 1, int(c&3) + 1, 1
	case c < 0x40:
		return 0, int(c) + 1, 1
	case len(b) > 1:
		return 0, int(c&63)<<8 + int(b[1]) + 1, 2
	}
	return 0, 0, 0
}

// appendRun appends a run of n registers with the value rank. It appends nothing if n is 0.
func appendRun(b []byte, rank uint8, n int) []byte {
	switch {
	case n == 0:
		return b
	case rank > 0:
		return append(b, 0x80|(rank-1)<<2|uint8(n-1))
	case n <= maxZero:
		return append(b, uint8(n-1))
	}
	return append(b, 0x40|uint8((n-1)>>8), uint8(n-1))
}

// each calls visit for every run of the sparse sketch s. It returns ErrCorrupt unless the runs cover exactly Count
// registers.
func (s Sketch) each(visit func(rank uint8, first, n int)) error {
	first := 0
	for b := s[headerSize:]; len(b) > 0; {
		rank, n, size := run(b)
		if size == 0 || first+n > Count {
			return ErrCorrupt
		}
		visit(rank, first, n)
		b = b[size:]
		first += n
	}
	if first != Count {
		return ErrCorrupt
	}
	return nil
}

// raiseSparse sets a register of the sparse sketch s to rank, unless the register is already at least rank, and
// reports whether it changed. Like append, it returns the updated sketch. That sketch is dense if the sparse
// encoding cannot hold rank or would grow beyond limit bytes.
//
// raiseSparse splits and merges runs of equal registers exactly as Redis does, so that the bytes are identical.
func (s Sketch) raiseSparse(register int, rank uint8, limit int) (_ Sketch, changed bool, err error) {
	if rank > maxRank {
		return s.promote(register, rank)
	}
	at := headerSize
	before := headerSize
	first := 0
	for {
		if at >= len(s) {
			return s, false, ErrCorrupt
		}
		was, n, size := run(s[at:])
		switch {
		case size == 0:
			return s, false, ErrCorrupt
		case register >= first+n:
			before = at
			at += size
			first += n
			continue
		case was >= rank:
			return s, false, nil
		}
		var scratch [5]byte
		runs := appendRun(scratch[:0], was, register-first)
		runs = appendRun(runs, rank, 1)
		runs = appendRun(runs, was, first+n-1-register)
		if more := len(runs) - size; more > 0 && len(s)+more > limit {
			return s.promote(register, rank)
		}
		return slices.Replace(s, at, at+size, runs...).mergeRuns(before), true, nil
	}
}

// mergeRuns merges adjacent runs with the same register value in the sparse sketch s, and returns the shortened
// sketch. It examines five runs, starting at the given byte offset.
func (s Sketch) mergeRuns(at int) Sketch {
	for range 5 {
		if at >= len(s) {
			break
		}
		rank, n, size := run(s[at:])
		if rank > 0 && at+1 < len(s) {
			if next, more, _ := run(s[at+1:]); next == rank && n+more <= maxSame {
				appendRun(s[at:at], rank, n+more)
				s = slices.Delete(s, at+1, at+2)
				continue
			}
		}
		at += max(size, 1)
	}
	return s
}

// promote converts s to the dense encoding and raises a register to rank in the result.
func (s Sketch) promote(register int, rank uint8) (_ Sketch, changed bool, err error) {
	d, err := s.Dense()
	if err != nil {
		return s, false, err
	}
	return d.raise(register, rank, 0)
}

// Dense returns a copy of the sparse sketch s in the dense encoding.
func (s Sketch) Dense() (Sketch, error) {
	d := make(Sketch, denseSize)
	copy(d, s[:headerSize])
	d[encodingAt] = dense
	err := s.each(func(rank uint8, first, n int) {
		for i := first; rank > 0 && i < first+n; i++ {
			d.set(i, rank)
		}
	})
	return d, err
}
