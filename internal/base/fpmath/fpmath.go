// Package fpmath provides floating-point functions whose results are the same on every processor.
//
// Results must not depend on the processor, because they are stored, and scripts can branch on them. Go leaves three
// things to the implementation:
//
//   - The compiler may fuse x*y + z into one instruction that rounds once, as it does on arm64. Writing
//     float64(x*y) + z prevents that. The transcendental functions of package math are fused too, so this package has
//     unfused versions, whose results equal those of package math on amd64.
//   - Converting a NaN or an out-of-range number to an integer gives any result. Check the range first.
//   - An invalid operation such as 0/0 gives a NaN of either sign.
//
// The script .ci/fused checks the first rule.
package fpmath

// Polynomial returns c[0] + c[1] x + c[2] x² + ..., computed by Horner's method.
func Polynomial(x float64, c ...float64) float64 {
	y := c[len(c)-1]
	for i := len(c) - 2; i >= 0; i-- {
		y = float64(y*x) + c[i]
	}
	return y
}
