// Package short says what tests do under go test -short, by which CI repeats them in the
// slow builds: with the race detector, and checked. A test does fewer rounds there, and
// none if those builds spoil what it measures.
package short

import "testing"

// Or returns full, or less under -short.
func Or[T any](full, less T) T {
	if testing.Short() {
		return less
	}
	return full
}

// Skip ends a test under -short. Why says what it does that a slow build adds little to.
func Skip(t testing.TB, why string) {
	t.Helper()
	if testing.Short() {
		t.Skip("not with -short: it " + why)
	}
}
