// Package short says what tests do under go test -short, by which CI repeats them in the
// slow builds: with the race detector, and checked. Those builds find their faults in the
// first rounds, so a test does fewer; and they spoil what a test measures.
package short

import "testing"

// Or returns full, or less under -short.
func Or[T any](full, less T) T {
	if testing.Short() {
		return less
	}
	return full
}

// Skip ends a test under -short. It is for one that learns nothing from a slow build: it
// weighs memory, tries one large input, or runs a program that it builds itself.
func Skip(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("not with -short")
	}
}
