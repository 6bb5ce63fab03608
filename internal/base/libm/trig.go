package libm

import (
	"math"
	"math/bits"

	"github.com/residedb/reside/internal/base/fpmath"
)

var (
	halfPi = wide{0x1.921fb54442d18p+0, 0x1.1a62633145c07p-54}

	sinSeries = newSeries(4, 11, func(i int) float64 { return factorial(2*i + 1) }) // sin(x)/x, in -x²
	cosSeries = newSeries(5, 12, func(i int) float64 { return factorial(2 * i) })   // cos(x), in -x²

	// twoOverPi is 2/π in fixed point. The first word is its integer part.
	twoOverPi = [...]uint64{
		0, 0xa2f9836e4e441529, 0xfc2757d1f534ddc0, 0xdb6295993c439041, 0xfe5163abdebbc561,
		0xb7246e3a424dd2e0, 0x06492eea09d1921c, 0xfe1deb1cb129a73e, 0xe88235f52ebb4484, 0xe99c7026b45f7e41,
		0x3991d639835339f4, 0x9c845f8bbdf9283b, 0x1ff897ffde05980f, 0xef2f118b5a0a6d1f, 0x6d367ecf27cb09b7,
		0x4f463f669e5fea2d, 0x7527bac7ebe5f17b, 0x3d0739f78a5292ea, 0x6bfb5fb11f8d5d08, 0x56033046fc7b6bab,
	}
)

// Unpack returns m and e such that |x| = m 2^e, with m of 53 bits. x is finite and not zero.
func Unpack(x float64) (m uint64, e int) {
	f, e := math.Frexp(math.Abs(x))
	return uint64(f * (1 << 53)), e - 53
}

// reduceAngle returns r in [-π/4, π/4] and the quadrant q such that x = r + q π/2 modulo 2π.
// x is finite and not negative.
func reduceAngle(x float64) (r wide, quadrant int) {
	if x <= math.Pi/4 {
		return wide{hi: x}, 0
	}
	// Multiply by the 192 bits of 2/π that matter: earlier ones contribute only whole turns.
	m, e := Unpack(x)
	word := (e + 62) / 64
	shift := uint(e+62) % 64
	var p [3]uint64 // x 2/π modulo 4, with two bits before the point
	var carry uint64
	for i := 2; i >= 0; i-- {
		hi, lo := bits.Mul64(m, twoOverPi[word+i]<<shift|twoOverPi[word+i+1]>>(64-shift))
		p[i], carry = bits.Add64(lo, carry, 0)
		carry += hi
	}
	quadrant = int((p[0] + 1<<61) >> 62)
	p[0] -= uint64(quadrant) << 62
	unit := halfPi
	if int64(p[0]) < 0 {
		p = [3]uint64{^p[0], ^p[1], ^p[2]}
		unit = unit.neg()
	}
	scale := 0x1p-62
	for _, w := range p {
		r = r.add(orderedSum(float64(float64(w>>32)*0x1p32*scale), float64(float64(uint32(w))*scale)))
		scale *= 0x1p-64
	}
	return r.mul(unit), quadrant
}

// wideSin returns sin(r + quadrant π/2).
func wideSin(r wide, quadrant int) (s wide) {
	square := r.mul(r).neg()
	if quadrant&1 == 0 {
		s = r.mul(sinSeries.at(square))
	} else {
		s = cosSeries.at(square)
	}
	if quadrant&2 != 0 {
		return s.neg()
	}
	return s
}

// periodic evaluates a trigonometric function at |x|. It reduces |x| to an angle r in [-π/4, π/4] and a quadrant,
// and returns f(r, quadrant) as a float64. It returns NaN if x is not finite.
func periodic(x float64, f func(r wide, quadrant int) wide) float64 {
	switch {
	case x != x:
		return x
	case math.IsInf(x, 0):
		return Invalid()
	}
	return f(reduceAngle(math.Abs(x))).hi
}

// odd evaluates an odd trigonometric function, one with f(-x) = -f(x), by calling periodic and applying the sign of
// x.
func odd(x float64, f func(r wide, quadrant int) wide) float64 {
	y := periodic(x, f)
	if math.Signbit(x) && y == y {
		return -y
	}
	return y
}

// Sin returns the sine of x.
func Sin(x float64) float64 { return odd(x, wideSin) }

// Cos returns the cosine of x.
func Cos(x float64) float64 {
	return periodic(x, func(r wide, quadrant int) wide { return wideSin(r, quadrant+1) })
}

// Tan returns the tangent of x.
func Tan(x float64) float64 {
	return odd(x, func(r wide, quadrant int) wide { return wideSin(r, quadrant).div(wideSin(r, quadrant+1)) })
}

// angle returns atan2(y, x), the angle of the point (x, y). The caller must ensure that y >= 0 and that the point
// is at a distance of about 1 from the origin. angle refines the result of fpmath.Atan2 by one step of Newton's
// method.
func angle(y, x wide) float64 {
	a := fpmath.Atan2(y.hi, x.hi)
	r, quadrant := reduceAngle(a)
	s := wideSin(r, quadrant)
	c := wideSin(r, quadrant+1)
	return a + y.mul(c).add(x.mul(s).neg()).hi/(float64(x.hi*c.hi)+float64(y.hi*s.hi))
}

// Atan2 returns the angle of the point (x, y).
func Atan2(y, x float64) float64 {
	a := math.Abs(y)
	switch {
	case y != y:
		return y
	case x != x:
		return x
	case y == 0 || x == 0 || math.IsInf(y, 0) || math.IsInf(x, 0):
		return fpmath.Atan2(y, x)
	case x > 0 && a/x < 0x1p-60:
		return y / x
	}
	_, e := math.Frexp(max(a, math.Abs(x)))
	return math.Copysign(angle(wide{hi: math.Ldexp(a, -e)}, wide{hi: math.Ldexp(x, -e)}), y)
}

// Atan returns the arctangent of x.
func Atan(x float64) float64 { return Atan2(x, 1) }

// otherLeg returns the square root of 1 - x².
func otherLeg(x float64) wide { return exactSum(1, x).mul(exactSum(1, -x)).sqrt() }

// Asin returns the arcsine of x.
func Asin(x float64) float64 {
	switch a := math.Abs(x); {
	case x != x || a < 0x1p-30:
		return x
	case a > 1:
		return math.NaN()
	default:
		return math.Copysign(angle(wide{hi: a}, otherLeg(a)), x)
	}
}

// Acos returns the arccosine of x.
func Acos(x float64) float64 {
	switch {
	case x != x:
		return x
	case math.Abs(x) > 1:
		return math.NaN()
	}
	return angle(otherLeg(x), wide{hi: x})
}
