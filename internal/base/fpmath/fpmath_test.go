//go:build amd64 && !amd64.v3

package fpmath_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/residedb/reside/internal/base/fpmath"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestSameAsUnfusedMath compares with package math, which this build compiles without fused instructions.
func TestSameAsUnfusedMath(t *testing.T) {
	check := func(name string, got, want, x, y float64) {
		if math.Float64bits(got) != math.Float64bits(want) {
			t.Fatalf("%s with x=%v, y=%v: got %v, want %v", name, x, y, got, want)
		}
	}
	special := []float64{0, math.Copysign(0, -1), 1, -1, math.Inf(1), math.Inf(-1)}
	for _, x := range special {
		for _, y := range special {
			check("Atan2", fpmath.Atan2(y, x), math.Atan2(y, x), x, y)
		}
	}
	r := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for range testenv.Short(2_000_000, 50_000) {
		x, y := math.Ldexp(r.Float64()-0.5, 10-r.IntN(1+r.IntN(70))), r.Float64()
		check("Expm1", fpmath.Expm1(x), math.Expm1(x), x, y)
		check("Asin", fpmath.Asin(y), math.Asin(y), x, y)
		check("Atan2", fpmath.Atan2(y-0.5, x), math.Atan2(y-0.5, x), x, y)
	}
}
