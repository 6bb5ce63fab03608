package hyperloglog

import "math"

// Count returns the estimated number of distinct elements added to s. It ignores the cached estimate.
func (s Sketch) Count() (uint64, error) {
	var h histogram
	if s.IsSparse() {
		err := s.each(func(rank uint8, _, n int) { h[0][rank] += n })
		return h.estimate(), err
	}
	for b := s[headerSize:]; len(b) > 0; b = b[width:] {
		h.add(spread(b))
	}
	return h.estimate(), nil
}

// histogram counts the registers of each rank. It has four lanes, so that consecutive increments of the same rank
// do not stall the processor.
type histogram [4][64]int

// add adds eight register values to the histogram. w holds one value per byte.
func (h *histogram) add(w uint64) {
	h[0][w&63]++
	h[1][w>>8&63]++
	h[2][w>>16&63]++
	h[3][w>>24&63]++
	h[0][w>>32&63]++
	h[1][w>>40&63]++
	h[2][w>>48&63]++
	h[3][w>>56&63]++
}

func (h *histogram) of(rank int) float64 {
	return float64(h[0][rank] + h[1][rank] + h[2][rank] + h[3][rank])
}

// estimate returns the cardinality by Ertl's estimator (New cardinality estimation algorithms for HyperLogLog
// sketches, 2017). Explicit conversions prevent fused multiply-add, so that the result is identical on all
// processors.
func (h *histogram) estimate() uint64 {
	const m, alpha = float64(Count), 0.5 / math.Ln2
	z := float64(m * tau(float64((m-h.of(hashBits+1))/m)))
	for rank := hashBits; rank >= 1; rank-- {
		z = (z + h.of(rank)) * 0.5
	}
	z += float64(m * sigma(h.of(0)/m))
	n := math.Round(alpha * m * m / z)
	if n >= 1<<63 {
		return 1 << 63 // only for register values that no hash can produce
	}
	return uint64(n)
}

func tau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	y := 1.0
	z := 1 - x
	for before := -1.0; before != z; {
		x = math.Sqrt(x)
		before = z
		y *= 0.5
		z -= float64(float64((1-x)*(1-x)) * y)
	}
	return z / 3
}

func sigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	y := 1.0
	z := x
	for before := -1.0; before != z; {
		x *= x
		before = z
		z += float64(x * y)
		y += y
	}
	return z
}
