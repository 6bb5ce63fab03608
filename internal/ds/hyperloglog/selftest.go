package hyperloglog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
)

// SelfTest adds the same 100,000 elements to a sparse and a dense sketch. It returns an error if their registers
// differ or an estimate is outside the expected error bound.
func SelfTest() error {
	s := New()
	d := New()
	d, err := d.Dense()
	if err != nil {
		return err
	}
	var element [8]byte
	for n := 1; n <= 100_000; n++ {
		binary.LittleEndian.PutUint64(element[:], uint64(n))
		if s, _, err = s.Add(element[:], DefaultLimit); err != nil {
			return err
		}
		if d, _, err = d.Add(element[:], DefaultLimit); err != nil {
			return err
		}
		if n&(n-1) == 0 {
			if err := compare(s, d, n); err != nil {
				return err
			}
		}
	}
	return nil
}

// compare is a step of SelfTest. It returns an error unless the sketch s and the dense sketch d, which hold the
// same n elements, have equal registers and an estimate within four standard errors of n.
func compare(s, d Sketch, n int) error {
	if s.IsSparse() {
		var err error
		if s, err = s.Dense(); err != nil {
			return err
		}
	}
	if !bytes.Equal(s[headerSize:], d[headerSize:]) {
		return fmt.Errorf("hyperloglog: self-test failed: sparse and dense registers differ after adding %d elements", n)
	}
	estimate, err := d.Count()
	const deviation = 1.04 / 128 // standard error for 128² registers
	if off := math.Abs(float64(estimate) - float64(n)); off > max(1, 4*deviation*float64(n)) {
		return fmt.Errorf("hyperloglog: self-test failed: added %d elements, but the estimate is %d", n, estimate)
	}
	return err
}
