// Adapted from Go's package math. See the LICENSE file in this directory.

package fpmath

import "math"

// Asin returns the arcsine of x, for x in [0, 1].
func Asin(x float64) float64 {
	leg := math.Sqrt(1 - float64(x*x))
	if x > 0.7 {
		return math.Pi/2 - atan(leg/x)
	}
	return atan(x / leg)
}

// Atan2 returns the angle of the point (x, y). Neither argument may be NaN.
func Atan2(y, x float64) float64 {
	var angle float64
	switch {
	case math.IsInf(x, 0) && math.IsInf(y, 0):
		angle = math.Pi / 4
	case y != 0:
		angle = atan(math.Abs(y / x))
	}
	if math.Signbit(x) {
		angle = math.Pi - angle
	}
	return math.Copysign(angle, y)
}

// atan returns the arctangent of x, which must not be negative.
func atan(x float64) float64 {
	const halfPiLow = 6.123233995736765886130e-17 // the rounding error of π/2
	switch {
	case x <= 0.66:
		return smallAtan(x)
	case x > 1+math.Sqrt2:
		return math.Pi/2 - smallAtan(1/x) + halfPiLow
	}
	return math.Pi/4 + smallAtan((x-1)/(x+1)) + halfPiLow/2
}

// smallAtan returns the arctangent of x, for |x| up to 0.66.
func smallAtan(x float64) float64 {
	z := x * x
	p := Polynomial(z, -6.485021904942025371773e+01, -1.228866684490136173410e+02, -7.500855792314704667340e+01,
		-1.615753718733365076637e+01, -8.750608600031904122785e-01)
	q := Polynomial(z, 1.945506571482613964425e+02, 4.853903996359136964868e+02, 4.328810604912902668951e+02,
		1.650270098316988542046e+02, 2.485846490142306297962e+01, 1)
	return float64(x*(z*p/q)) + x
}
