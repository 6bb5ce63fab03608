// Adapted from Go's package math. See the LICENSE file in this directory.

package fpmath

import "math"

// Expm1 returns e^x - 1, for |x| up to 700.
func Expm1(x float64) float64 {
	k, r, roundoff := reduce(x)
	halfSquare := float64(r * (r / 2))
	p := Polynomial(halfSquare, 1, -3.33333333333331316428e-02, 1.58730158725481460165e-03,
		-7.93650757867487942473e-05, 4.00821782732936239552e-06, -2.01099218183624371326e-07)
	t := 3 - float64(p*(r/2))
	e := float64(halfSquare * ((p - t) / (6 - float64(r*t))))
	e = float64(r*(e-roundoff)) - roundoff - halfSquare

	// The result is 2^k (1 + r - e) - 1. Each case uses the order of operations that loses the fewest bits.
	switch {
	case k == 0:
		return r - e
	case k == -1:
		return float64((r-e)/2) - 0.5
	case k == 1 && r < -0.25:
		return -2 * (e - (r + 0.5))
	case k == 1:
		return 1 + float64(2*(r-e))
	case k < 0 || k > 56:
		return math.Ldexp(1-(e-r), k) - 1
	case k < 20:
		return math.Ldexp(1-math.Ldexp(1, -k)-(e-r), k)
	}
	return math.Ldexp(r-(e+math.Ldexp(1, -k))+1, k)
}

// reduce splits x into k ln(2) + r + roundoff, where |r| is at most about ln(2)/2.
func reduce(x float64) (k int, r, roundoff float64) {
	const ln2High, ln2Low = 6.93147180369123816490e-01, 1.90821492927058770002e-10
	var n float64
	switch a := math.Abs(x); {
	case a >= 1.5*math.Ln2:
		n = math.Trunc(float64(math.Log2E*x) + math.Copysign(0.5, x))
	case a > 0.5*math.Ln2:
		n = math.Copysign(1, x)
	}
	hi, lo := x-float64(n*ln2High), float64(n*ln2Low)
	r = hi - lo
	return int(n), r, hi - r - lo
}
