package testenv

import (
	"cmp"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
)

const seedVariable = "RESIDE_SEED"

// Test is the part of testing.TB that Seed uses.
type Test interface {
	Helper()
	Logf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Seed returns the seed for a random test, and logs it so that the run can be repeated.
//
// RESIDE_SEED sets the seed for all packages. The default is 1. If it is 0, each test draws a new seed. In a test with
// goroutines or processes, a seed repeats their operations but not their interleaving.
func Seed(t Test) uint64 {
	t.Helper()
	return SeedOr(t, 0)
}

// SeedOr is like Seed for a test that has its own seed flag. A nonzero flag takes precedence.
func SeedOr(t Test, flag uint64) uint64 {
	t.Helper()
	chosen, err := strconv.ParseUint(cmp.Or(os.Getenv(seedVariable), "1"), 10, 64)
	if err != nil {
		t.Fatalf("%s is not a valid seed: %v", seedVariable, err)
	}
	n := cmp.Or(flag, chosen, rand.Uint64())
	t.Logf("%s=%d", seedVariable, n)
	return n
}

// Rand returns a generator that is seeded by Seed and stream. It is safe for concurrent use, but a goroutine repeats
// its operations only if it has a stream of its own.
func Rand(t Test, stream int) *rand.Rand {
	t.Helper()
	return rand.New(&lockedSource{source: rand.NewPCG(Seed(t), uint64(stream))})
}

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
