package rdbfile

import (
	"math"
	"strconv"
)

// This file decodes CBOR's floating-point numbers.
//
// A single number is stored in a narrow format only if that is exact. The elements of a typed array may have been
// rounded, and Redis prints the fewest digits that identify each in its format: 0.1, not 0.0999755859375.

// floatFromBits returns the IEEE 754 number of size bytes that has the given bits.
func floatFromBits(bits uint64, size int) float64 {
	switch size {
	case 8:
		return math.Float64frombits(bits)
	case 4:
		return float64(math.Float32frombits(uint32(bits)))
	}

	exponent := int(bits >> 10 & 31)
	fraction := float64(bits & 1023)
	var f float64
	switch exponent {
	case 31:
		return math.NaN()
	case 0:
		f = math.Ldexp(fraction, -24)
	default:
		f = math.Ldexp(1024+fraction, exponent-25)
	}
	if bits>>15 != 0 {
		return -f
	}
	return f
}

// elementFromBits is like floatFromBits, but returns the number that Redis prints for an element of a typed array.
func elementFromBits(bits uint64, size int) float64 {
	f := floatFromBits(bits, size)
	switch size {
	case 2:
		return float16.shortest(f)
	case 4:
		f, _ = strconv.ParseFloat(strconv.FormatFloat(f, 'e', -1, 32), 64) // accepts all that FormatFloat returns
	}
	return f
}

// A halfFormat describes a floating-point format of 16 bits.
type halfFormat struct {
	precision int // bits of the significand, including the implicit one
	minULP    int // binary exponent of the smallest positive number
}

var (
	float16  = halfFormat{precision: 11, minULP: -24}
	bfloat16 = halfFormat{precision: 8, minULP: -133}
)

// maxHalfDigits is the number of decimal digits that identify every number of 16 bits.
const maxHalfDigits = 5

// shortest returns the number with the fewest decimal digits that h rounds to f. Like Redis, it leaves integers as they
// are, and rounds a final 5 away from zero.
func (h halfFormat) shortest(f float64) float64 {
	if f == math.Trunc(f) || math.IsNaN(f) {
		return f
	}

	// The next float64 decides ties, which FormatFloat would round to even.
	above := math.Nextafter(f, 2*f)
	for digits := 1; digits <= maxHalfDigits; digits++ {
		rounded, _ := strconv.ParseFloat(strconv.FormatFloat(above, 'e', digits-1, 64), 64)
		if h.round(rounded) == f {
			return rounded
		}
	}
	return f
}

// round returns the number of format h that is nearest to f, ignoring overflow.
func (h halfFormat) round(f float64) float64 {
	_, exponent := math.Frexp(f)
	ulp := max(exponent-h.precision, h.minULP)
	return math.Ldexp(math.RoundToEven(math.Ldexp(f, -ulp)), ulp)
}
