// Package seed gives random tests their seed, so that every run can be repeated.
//
// RESIDE_SEED chooses it for all packages at once; without that, or with 0, each test
// draws its own. Where goroutines or processes take part, a seed repeats what they
// are asked to do, not their order.
package seed

import (
	"cmp"
	"math/rand/v2"
	"os"
	"strconv"
)

const variable = "RESIDE_SEED"

// Test is what is needed of a testing.TB.
type Test interface {
	Helper()
	Logf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Of returns the seed of a test, and logs how to get it again.
func Of(t Test) uint64 {
	t.Helper()
	return Or(t, 0)
}

// Or is Of for a test with a flag of its own, which wins unless it is 0.
func Or(t Test, flag uint64) uint64 {
	t.Helper()
	chosen, err := strconv.ParseUint(cmp.Or(os.Getenv(variable), "0"), 10, 64)
	if err != nil {
		t.Fatalf("%s is no seed: %v", variable, err)
	}
	n := cmp.Or(flag, chosen, rand.Uint64())
	t.Logf("%s=%d", variable, n)
	return n
}
