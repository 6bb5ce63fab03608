// Package libm provides elementary functions with the results of Linux's C library, on every processor.
//
// Go's math functions may be off by several units in the last place, whereas C's are almost always correctly rounded.
// Users can observe this: a script's reply drops the fraction, so 8^(1/3) must not become 1. The functions therefore
// compute with about 70 bits and round once.
//
// A conversion such as float64(a*b) prevents the compiler from using a fused multiply-add; see package fpmath.
package libm

import "math"

// A wide is a double-double number: the sum of hi and a much smaller lo. So hi is its rounded value.
type wide struct{ hi, lo float64 }

// exactSum returns a+b without rounding.
func exactSum(a, b float64) wide {
	s := a + b
	v := s - a
	return wide{s, (a - (s - v)) + (b - v)}
}

// orderedSum returns a+b without rounding, faster than exactSum. It requires |a| >= |b|.
func orderedSum(a, b float64) wide {
	s := a + b
	return wide{s, b - (s - a)}
}

// exactProduct returns a*b without rounding.
func exactProduct(a, b float64) wide {
	p := float64(a * b)
	return wide{p, math.FMA(a, b, -p)}
}

// ratio returns a/b in double-double precision.
func ratio(a, b float64) wide { return wide{hi: a}.div(wide{hi: b}) }

func (a wide) neg() wide { return wide{-a.hi, -a.lo} }

func (a wide) add(b wide) wide {
	s := exactSum(a.hi, b.hi)
	return orderedSum(s.hi, s.lo+(a.lo+b.lo))
}

func (a wide) mul(b wide) wide {
	p := exactProduct(a.hi, b.hi)
	return orderedSum(p.hi, p.lo+(float64(a.hi*b.lo)+float64(a.lo*b.hi)))
}

func (a wide) times(b float64) wide {
	p := exactProduct(a.hi, b)
	return orderedSum(p.hi, p.lo+float64(a.lo*b))
}

func (a wide) div(b wide) wide {
	q := a.hi / b.hi
	remainder := math.FMA(-q, b.hi, a.hi)
	return orderedSum(q, (remainder+a.lo-float64(q*b.lo))/b.hi)
}

func (a wide) sqrt() wide {
	s := math.Sqrt(a.hi)
	if s == 0 {
		return wide{}
	}
	return orderedSum(s, (math.FMA(-s, s, a.hi)+a.lo)/(2*s))
}

// A series is a truncated power series whose terms decrease quickly.
type series struct {
	head []wide    // the first coefficients
	tail []float64 // those of terms that are too small to need more precision
}

// newSeries returns a power series of n terms with the coefficients 1/divisor(i). The parameter precise is the
// number of leading coefficients that are stored in double-double precision; their divisors must be exact.
func newSeries(precise, n int, divisor func(i int) float64) series {
	s := series{make([]wide, precise), make([]float64, n-precise)}
	for i := range s.head {
		s.head[i] = ratio(1, divisor(i))
	}
	for i := range s.tail {
		s.tail[i] = 1 / divisor(precise+i)
	}
	return s
}

// at evaluates the series at x by Horner's method. It accumulates the rounding errors in the low part of the
// double-double result.
func (s series) at(x wide) wide {
	var hi, lo float64
	for i := len(s.tail) - 1; i >= 0; i-- {
		hi = float64(hi*x.hi) + s.tail[i]
	}
	for i := len(s.head) - 1; i >= 0; i-- {
		p := exactProduct(hi, x.hi)
		sum := orderedSum(s.head[i].hi, p.hi)
		lo = float64(lo*x.hi) + (float64(hi*x.lo) + p.lo + sum.lo + s.head[i].lo)
		hi = sum.hi
	}
	return orderedSum(hi, lo)
}

func factorial(n int) float64 {
	f := 1.0
	for i := 2; i <= n; i++ {
		f *= float64(i)
	}
	return f
}

// Invalid returns the NaN of an invalid operation on amd64, which prints as "-nan".
func Invalid() float64 { return math.Copysign(math.NaN(), -1) }
