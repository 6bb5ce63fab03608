package libm

import (
	"math"
	"math/bits"

	"github.com/residedb/reside/internal/base/fpmath"
)

var (
	ln2 = wide{0x1.62e42fefa39efp-1, 0x1.abc9e3b39803fp-56}

	expSeries   = newSeries(6, 18, factorial)                                       // e^x
	atanhSeries = newSeries(5, 15, func(i int) float64 { return float64(2*i + 1) }) // atanh(x)/x, in x²
)

// wideLog returns the natural logarithm of a positive, finite x, in double-double precision.
func wideLog(x float64) wide {
	m, k := math.Frexp(x)
	if m < math.Sqrt2/2 {
		m = float64(2 * m)
		k--
	}
	s := wide{hi: m - 1}.div(exactSum(m, 1)) // log(m) = 2 atanh(s)
	half := s.mul(atanhSeries.at(s.mul(s)))
	return ln2.times(float64(k)).add(wide{float64(2 * half.hi), float64(2 * half.lo)})
}

// roundedExp returns e^x for the double-double number x, rounded to a float64.
func roundedExp(x wide) float64 {
	switch {
	case x.hi > 710:
		return math.Inf(1)
	case x.hi < -746:
		return 0
	}
	k := math.RoundToEven(x.hi * math.Log2E)
	r := expSeries.at(x.add(ln2.times(-k)))
	if k <= -1022 {
		// A subnormal result has fewer bits. Adding 1 rounds it to them in one step.
		if r := r.times(math.Ldexp(1, int(k)+1022)); r.hi < 1 {
			return (r.add(wide{hi: 1}).hi - 1) * 0x1p-1022
		}
	}
	return math.Ldexp(r.hi, int(k))
}

// Exp returns e^x.
func Exp(x float64) float64 {
	if x != x {
		return x
	}
	return roundedExp(wide{hi: x})
}

// Log returns the natural logarithm of x.
func Log(x float64) float64 {
	switch {
	case x < 0:
		return Invalid()
	case x == 0:
		return math.Inf(-1)
	case x != x || math.IsInf(x, 1):
		return x
	}
	return wideLog(x).hi
}

// Log10 returns the decimal logarithm of x, computed as k log10(2) + log(m)/log(10) for x = m 2^k. It rounds each
// term, to match the C library on Linux. It is exact for powers of ten.
func Log10(x float64) float64 {
	const (
		log2High = 0x1.34413509f6p-2 // short enough for an exact product with k
		log2Low  = math.Ln2/math.Ln10 - log2High
	)
	switch {
	case x < 0:
		return math.NaN()
	case x == 0 || x != x || math.IsInf(x, 1):
		return Log(x)
	}
	m, e := math.Frexp(x)
	if e > 0 {
		m = 2 * m
		e--
	}
	k := float64(e)
	return (float64(k*log2Low) + float64(math.Log10E*Log(m))) + float64(k*log2High)
}

// Pow returns x^y.
func Pow(x, y float64) float64 {
	switch {
	case y == 2:
		return x * x
	case y == 0 || x == 1:
		return 1
	case x != x:
		if math.Abs(math.Mod(y, 2)) == 1 {
			return math.Abs(x) // C negates a NaN with a sign like any negative number
		}
		return x
	case y != y:
		return y
	case x == 0 || math.IsInf(x, 0) || math.IsInf(y, 0):
		return limitPow(x, y)
	case x > 0:
		return positivePow(x, y)
	case y != math.Trunc(y):
		return Invalid()
	case y/2 != math.Trunc(y/2):
		return -positivePow(-x, y)
	}
	return positivePow(-x, y)
}

// limitPow returns x^y if x is zero or either number is infinite. y must not be zero.
func limitPow(x, y float64) (r float64) {
	switch a := math.Abs(x); {
	case a == 1:
		return 1
	case (a > 1) == (y > 0):
		r = math.Inf(1)
	}
	if math.Abs(math.Mod(y, 2)) == 1 {
		return math.Copysign(r, x)
	}
	return r
}

// positivePow returns x^y for finite numbers and x > 0.
func positivePow(x, y float64) float64 {
	if math.Abs(y) <= 1024 && y == math.Trunc(y) {
		if x == 2 {
			return math.Ldexp(1, int(y))
		}
		if _, e := math.Frexp(x); (max(e, -e)+1)*int(math.Abs(y)) < 900 {
			return integerPow(x, int(y))
		}
	}
	l := wideLog(x)
	if estimate := l.hi * y; math.Abs(estimate) > 1000 {
		return roundedExp(wide{hi: estimate})
	}
	return roundedExp(l.times(y))
}

// integerPow returns x^n by repeated squaring. The result must be far from overflow and underflow.
func integerPow(x float64, n int) float64 {
	u := uint(max(n, -n))
	r := wide{hi: x}
	for bit := bits.Len(u) - 2; bit >= 0; bit-- {
		r = r.mul(r)
		if u>>bit&1 != 0 {
			r = r.times(x)
		}
	}
	if n < 0 {
		return wide{hi: 1}.div(r).hi
	}
	return r.hi
}

// The hyperbolic functions of Linux's C library are not correctly rounded either. They evaluate the
// usual identities in e^x - 1 with doubles, and so do these.

// hyperbolicLarge is the x from which e^-x does not affect e^x.
const hyperbolicLarge = 22

// halfExp returns e^x/2, even where e^x itself would overflow.
func halfExp(x float64) float64 {
	if e := Exp(x); !math.IsInf(e, 1) {
		return e / 2
	}
	root := Exp(x / 2)
	return root / 2 * root
}

// Sinh returns the hyperbolic sine of x.
func Sinh(x float64) float64 {
	a := math.Abs(x)
	switch {
	case x != x || a < 0x1p-28:
		return x
	case a >= hyperbolicLarge:
		return math.Copysign(halfExp(a), x)
	}
	t := fpmath.Expm1(a)
	if a < 1 {
		return math.Copysign((float64(2*t)-t*t/(t+1))/2, x)
	}
	return math.Copysign((t+t/(t+1))/2, x)
}

// Cosh returns the hyperbolic cosine of x.
func Cosh(x float64) float64 {
	switch a := math.Abs(x); {
	case x != x:
		return x
	case a >= hyperbolicLarge:
		return halfExp(a)
	case a < math.Ln2/2:
		t := fpmath.Expm1(a)
		return 1 + t*t/(2*(1+t))
	default:
		e := Exp(a)
		return float64(e/2) + 0.5/e
	}
}

// Tanh returns the hyperbolic tangent of x.
func Tanh(x float64) float64 {
	switch a := math.Abs(x); {
	case x != x || a < 0x1p-55:
		return x
	case a >= hyperbolicLarge:
		return math.Copysign(1, x)
	case a >= 1:
		return math.Copysign(1-2/(fpmath.Expm1(2*a)+2), x)
	default:
		t := fpmath.Expm1(-2 * a)
		return math.Copysign(t/(t+2), x)
	}
}
