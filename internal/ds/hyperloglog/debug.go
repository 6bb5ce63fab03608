package hyperloglog

import (
	"fmt"
	"strings"
)

// Registers returns the values of all registers of the dense sketch s.
func (s Sketch) Registers() []int64 {
	list := make([]int64, Count)
	for i := range list {
		_, two, shift := s.pair(i)
		list[i] = int64(two >> shift & 63)
	}
	return list
}

// Runs describes the runs of the sparse sketch s as text, without validating them: "z:n" or "Z:n" for n zero
// registers, and "v:rank,n" for others.
func (s Sketch) Runs() string {
	var parts []string
	for b := s[headerSize:]; len(b) > 0; {
		rank, n, size := run(b)
		switch {
		case size == 0:
			return strings.Join(parts, " ")
		case rank > 0:
			parts = append(parts, fmt.Sprintf("v:%d,%d", rank, n))
		case size == 2:
			parts = append(parts, fmt.Sprintf("Z:%d", n))
		default:
			parts = append(parts, fmt.Sprintf("z:%d", n))
		}
		b = b[size:]
	}
	return strings.Join(parts, " ")
}
