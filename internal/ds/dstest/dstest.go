// Package dstest provides helpers for testing containers: sequences of random operations decoded from bytes, so
// that a fuzzer can generate them, a chi-squared test for uniform sampling, a check of the SCAN guarantee, and a
// benchmark driver.
package dstest

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
)

// Program is a deterministic source of choices for a test. It consumes a byte slice and yields zeros after that.
type Program struct{ rest []byte }

// NewProgram returns a Program, which turns the bytes of b into the random choices of a fuzz test.
func NewProgram(b []byte) *Program { return &Program{b} }

// Random returns n pseudo-random bytes determined by seed, for use with NewProgram.
func Random(seed uint64, n int) []byte {
	r := rand.NewChaCha8([32]byte(binary.LittleEndian.AppendUint64(make([]byte, 24), seed)))
	b := make([]byte, n)
	_, _ = r.Read(b)
	return b
}

// Each calls run repeatedly, each time with n new pseudo-random bytes for NewProgram. programs is the number of
// calls.
func Each(t *testing.T, programs uint64, n int, run func(t *testing.T, program []byte)) {
	for seed := range programs {
		run(t, Random(seed, n))
	}
}

// More reports whether the program has unread bytes.
func (p *Program) More() bool { return len(p.rest) > 0 }

// Int consumes input bytes and returns a number in [0, n) derived from them. n must be at most 65536.
func (p *Program) Int(n int) int {
	v := int(p.byte())
	if n > 256 {
		v = v<<8 | int(p.byte())
	}
	return v % n
}

func (p *Program) byte() byte {
	if len(p.rest) == 0 {
		return 0
	}
	b := p.rest[0]
	p.rest = p.rest[1:]
	return b
}

// Word consumes input and uses it to select one of 256 short byte strings, some of which are decimal integers.
func (p *Program) Word() []byte {
	switch n := p.Int(256); {
	case n < 100:
		return fmt.Appendf(nil, "%d", n-50)
	case n < 250:
		return fmt.Appendf(nil, "word%d", n)
	case n < 252:
		return []byte{}
	default:
		return fmt.Appendf(nil, "%0*d", 20*(n-250), n)
	}
}

// Uniform fails the test unless counts is consistent with uniform sampling from n values. All values must occur,
// and chi-squared must be within about five standard deviations of its mean.
func Uniform[K comparable](t testing.TB, counts map[K]int, n int) {
	t.Helper()
	if len(counts) != n {
		t.Fatalf("sampled %d distinct values, want %d", len(counts), n)
	}
	total := 0
	for _, c := range counts {
		total += c
	}
	want := float64(total) / float64(n)
	chi := 0.0
	for _, c := range counts {
		chi += (float64(c) - want) * (float64(c) - want) / want
	}
	free := float64(n - 1)
	if limit := free + 5*math.Sqrt(2*free) + 5; chi > limit {
		t.Fatalf("chi-squared of %d samples over %d values is %.1f, want at most %.1f", total, n, chi, limit)
	}
}

// Scanner is a container that CheckScan can test.
type Scanner interface {
	Add(name []byte)
	Remove(name []byte)
	// Scan calls emit with a batch of names and returns the next cursor, or 0 at the end.
	Scan(cursor uint64, emit func(name []byte)) uint64
}

// CheckScan tests the SCAN guarantee on containers created by newOne: a full scan must return every element that
// exists throughout it exactly once. Between calls it adds and removes other elements, so that the container grows
// and shrinks.
func CheckScan(t *testing.T, newOne func() Scanner) {
	for seed := range uint64(8) {
		r := rand.New(rand.NewPCG(seed, 0))
		c := newOne()
		var stay []string
		for i := range 50 + r.IntN(300) {
			name := fmt.Sprintf("stays%d", i)
			stay = append(stay, name)
			c.Add([]byte(name))
		}
		visits := map[string]int{}
		size := 0
		goal := r.IntN(5000)
		var cursor uint64
		for calls := 0; calls == 0 || cursor != 0; calls++ {
			cursor = c.Scan(cursor, func(name []byte) { visits[string(name)]++ })
			if r.IntN(20) == 0 {
				goal = r.IntN(5000)
			}
			size = moveTo(c, size, goal, 100)
			if calls == 1_000_000 {
				t.Fatal("scan did not finish within 1,000,000 calls")
			}
		}
		checkVisitedOnce(t, stay, visits)
	}
}

// CheckScanAcrossEncodings tests a scan that begins in one container and ends in another with the same elements, as
// happens when a value is converted or replaced. It adds a few integers to both containers, which must be empty, and
// switches to the second after each possible number of steps.
func CheckScanAcrossEncodings(t *testing.T, before, after Scanner) {
	var names []string
	for i := range 100 {
		name := strconv.Itoa(i)
		names = append(names, name)
		before.Add([]byte(name))
		after.Add([]byte(name))
	}
	for switchAt := 1; ; switchAt++ {
		visits := map[string]int{}
		visit := func(name []byte) { visits[string(name)]++ }
		cursor := before.Scan(0, visit)
		for step := 1; step < switchAt && cursor != 0; step++ {
			cursor = before.Scan(cursor, visit)
		}
		if cursor == 0 {
			return
		}
		for cursor != 0 {
			cursor = after.Scan(cursor, visit)
		}
		checkVisitedOnce(t, names, visits)
	}
}

// checkVisitedOnce checks that a scan has returned each of names exactly once.
func checkVisitedOnce(t *testing.T, names []string, visits map[string]int) {
	t.Helper()
	for _, name := range names {
		if n := visits[name]; n != 1 {
			t.Fatalf("scan returned %q %d times, want once", name, n)
		}
	}
}

// moveTo grows or shrinks the container c during a scan test, by adding or removing temporary elements. The
// parameter size is the current number of those elements, and goal is the number wanted. moveTo adds or removes at
// most limit elements, and returns the new number.
func moveTo(c Scanner, size, goal, limit int) int {
	for ; limit > 0 && size != goal; limit-- {
		if size < goal {
			c.Add(fmt.Appendf(nil, "passes%d", size))
			size++
		} else {
			size--
			c.Remove(fmt.Appendf(nil, "passes%d", size))
		}
	}
	return size
}

// Slots is a collection whose elements occupy numbered slots, some of which may be empty.
type Slots interface {
	Span() int
	Has(i int) bool
}

// RandomSlot returns a uniformly chosen occupied slot of c, by rejection sampling.
func RandomSlot(r *rand.Rand, c Slots) int {
	for {
		if i := r.IntN(c.Span()); c.Has(i) {
			return i
		}
	}
}
