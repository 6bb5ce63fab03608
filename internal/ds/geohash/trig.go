package geohash

import "math"

// What is here rounds as well as C's library does, whose results Redis stores with every digit:
// math.Sin and its kin are often one off in the last bit.

// pair is a number as the sum of two, of which the second is a small part of the first.
type pair struct{ hi, lo float64 }

// The halves of constants that have more bits than a float64.
const (
	piHi    = 0x1.921fb54442d18p+1
	piLo    = math.Pi - piHi
	sixthHi = 0x1.5555555555555p-3
	sixthLo = 1./6 - sixthHi
)

// add is the exact sum of two numbers, the greater one first.
func add(a, b float64) pair {
	s := a + b
	return pair{s, b - (s - a)}
}

// mul is the exact product of two numbers.
func mul(a, b float64) pair {
	p := a * b
	return pair{p, math.FMA(a, b, -p)}
}

// sine is that of an angle up to an eighth of the circle, by its series x - x³/6 + ...: only
// the first terms need more than a float64.
func sine(x pair) pair {
	square := mul(x.hi, x.hi)
	s := square.hi
	rest := s * s * (1./120 - s*(1./5040-s*(1./362880-s*(1./39916800-s*(1./6227020800-s*(1./1307674368000-s/355687428096000))))))
	third := mul(s, -sixthHi)
	third.lo -= s*sixthLo + square.lo*sixthHi
	sum := add(third.hi, rest) // by which part of it the sine is not the angle
	part := mul(x.hi, sum.hi)
	y := add(x.hi, part.hi)
	return add(y.hi, y.lo+part.lo+x.hi*(sum.lo+third.lo)+x.lo*(1-s/2))
}

// cosine is like sine.
func cosine(x pair) float64 {
	half := sine(pair{x.hi / 2, x.lo / 2})
	square := mul(half.hi, half.hi)
	y := add(1, -2*square.hi)
	return y.hi + (y.lo - 2*(square.lo+2*half.hi*half.lo))
}

// subtractFrom is what an angle leaves of another one, which is given as a pair and at most twice as
// large or half.
func subtractFrom(hi, lo, x float64) pair { return add(hi-x, lo) }

// sin is the sine of an angle up to half of the circle.
func sin(x float64) float64 {
	switch {
	case x < 0:
		return -sin(-x)
	case x <= math.Pi/4:
		return sine(pair{x, 0}).hi
	case x < math.Pi*3/4:
		return cosine(subtractFrom(piHi/2, piLo/2, x))
	}
	return sine(subtractFrom(piHi, piLo, x)).hi
}

// cos is the cosine of an angle up to a quarter of the circle.
func cos(x float64) float64 {
	if x = math.Abs(x); x <= math.Pi/4 {
		return cosine(pair{x, 0})
	}
	return sine(subtractFrom(piHi/2, piLo/2, x)).hi
}

// asin is the angle of a sine from 0 to 1.
func asin(y float64) float64 {
	if y <= math.Sqrt2/2 {
		a := refineAsin(pair{y, 0})
		return a.hi + a.lo
	}
	// The angle is what that of the cosine leaves of a quarter of the circle.
	sum := add(1, y)
	square := mul(1-y, sum.hi)
	square.lo += (1 - y) * sum.lo
	root := math.Sqrt(square.hi)
	if root == 0 {
		return math.Pi / 2
	}
	a := refineAsin(pair{root, (math.FMA(-root, root, square.hi) + square.lo) / (2 * root)})
	left := add(piHi/2, -a.hi)
	return left.hi + (left.lo + (piLo/2 - a.lo))
}

// refineAsin is the angle of a sine that is not near 1: a good guess, and what it lacks.
func refineAsin(y pair) pair {
	guess := math.Asin(y.hi)
	s := sine(pair{guess, 0})
	return pair{guess, ((y.hi - s.hi) - s.lo + y.lo) / math.Sqrt(1-y.hi*y.hi)}
}
