package libm

import (
	"math"

	"github.com/residedb/reside/internal/base/fpmath"
)

// This file implements trigonometric functions for the limited arguments of geographic distances. They need no
// general argument reduction and use fewer double-double terms, which makes them faster than Sin, Cos and Asin.

// High and low parts of constants that need more precision than a float64 has.
const (
	piHi    = 0x1.921fb54442d18p+1
	piLo    = math.Pi - piHi
	sixthHi = 0x1.5555555555555p-3
	sixthLo = 1./6 - sixthHi
)

// sine returns the sine of x, for x up to π/4, from the Taylor series x - x³/6 + .... Only the first terms need
// more precision than a float64.
func sine(x wide) wide {
	square := exactProduct(x.hi, x.hi)
	s := square.hi
	last := 1./1307674368000 - s/355687428096000
	rest := float64(s * s * fpmath.Polynomial(-s, 1./120, 1./5040, 1./362880, 1./39916800, 1./6227020800, last))
	third := exactProduct(s, -sixthHi)
	third.lo -= float64(s*sixthLo) + float64(square.lo*sixthHi)
	sum := orderedSum(third.hi, rest) // sin(x)/x - 1
	part := exactProduct(x.hi, sum.hi)
	y := orderedSum(x.hi, part.hi)
	return orderedSum(y.hi, y.lo+part.lo+float64(x.hi*(sum.lo+third.lo))+float64(x.lo*(1-float64(s/2))))
}

// cosine returns the cosine of x, for x up to π/4, as 1 - 2·sin²(x/2).
func cosine(x wide) float64 {
	half := sine(wide{x.hi / 2, x.lo / 2})
	square := exactProduct(half.hi, half.hi)
	y := orderedSum(1, float64(-2*square.hi))
	return y.hi + (y.lo - float64(2*(square.lo+float64(2*half.hi*half.lo))))
}

// subtractFrom returns (hi + lo) - x. x must be within a factor of two of hi, which makes hi - x exact.
func subtractFrom(hi, lo, x float64) wide { return orderedSum(hi-x, lo) }

// BoundedSin returns the sine of x, for x in [-π, π].
func BoundedSin(x float64) float64 {
	switch {
	case x < 0:
		return -BoundedSin(-x)
	case x <= math.Pi/4:
		return sine(wide{x, 0}).hi
	case x < math.Pi*3/4:
		return cosine(subtractFrom(piHi/2, piLo/2, x))
	}
	return sine(subtractFrom(piHi, piLo, x)).hi
}

// BoundedCos returns the cosine of x, for x in [-3π/4, 3π/4].
func BoundedCos(x float64) float64 {
	x = math.Abs(x)
	if x <= math.Pi/4 {
		return cosine(wide{x, 0})
	}
	return sine(subtractFrom(piHi/2, piLo/2, x)).hi
}

// BoundedAsin returns the arcsine of y, for y in [0, 1].
func BoundedAsin(y float64) float64 {
	if y <= math.Sqrt2/2 {
		a := refineAsin(wide{y, 0})
		return a.hi + a.lo
	}
	// Use asin(y) = π/2 - asin(√(1-y²)).
	sum := orderedSum(1, y)
	square := exactProduct(1-y, sum.hi)
	square.lo += float64((1 - y) * sum.lo)
	root := math.Sqrt(square.hi)
	if root == 0 {
		return math.Pi / 2
	}
	a := refineAsin(wide{root, (math.FMA(-root, root, square.hi) + square.lo) / (2 * root)})
	left := orderedSum(piHi/2, -a.hi)
	return left.hi + (left.lo + (piLo/2 - a.lo))
}

// refineAsin returns the arcsine of y, which must not be close to 1, as the result of fpmath.Asin plus one Newton
// correction.
func refineAsin(y wide) wide {
	guess := fpmath.Asin(y.hi)
	s := sine(wide{guess, 0})
	return wide{guess, ((y.hi - s.hi) - s.lo + y.lo) / math.Sqrt(1-float64(y.hi*y.hi))}
}
