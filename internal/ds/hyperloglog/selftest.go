package hyperloglog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
)

// SelfTest adds many elements to a sparse and to a dense sketch: both have to have the same
// registers, and estimates that are as good as they should be.
func SelfTest() error {
	s, d := New(), New()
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

// compare looks at sketches that have had n elements.
func compare(s, d Sketch, n int) error {
	if s.IsSparse() {
		var err error
		if s, err = s.Dense(); err != nil {
			return err
		}
	}
	if !bytes.Equal(s[headerSize:], d[headerSize:]) {
		return fmt.Errorf("hyperloglog: sparse and dense registers differ after %d elements", n)
	}
	estimate, err := d.Count()
	const deviation = 1.04 / 128 // the standard one, of 128 squared registers
	if off := math.Abs(float64(estimate) - float64(n)); off > max(1, 4*deviation*float64(n)) {
		return fmt.Errorf("hyperloglog: %d elements are taken for %d", n, estimate)
	}
	return err
}
