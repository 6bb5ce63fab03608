// Package testenv provides tests with their random seed and selects how much work they do. A test has three forms:
//
//   - The short form, with go test -short, is the README's. It is also for emulators and the race detector. It skips
//     the slow tests unless RESIDE_SLOW is 1, as it is before a change lands.
//   - The usual form is that of a plain go test.
//   - The long form, with RESIDE_LONG=1, runs every night. It adds rounds, larger inputs and more server versions.
//
// Before moving work to the long form, profile the test: the cause is often in the test and can be removed.
package testenv

import (
	"os"
	"testing"
)

// Short returns short if the tests run with -short, and full otherwise.
func Short[T any](full, short T) T {
	if testing.Short() {
		return short
	}
	return full
}

// Long returns the argument long if the environment variable RESIDE_LONG is 1, and the argument usual otherwise.
func Long[T any](long, usual T) T {
	if os.Getenv("RESIDE_LONG") == "1" {
		return long
	}
	return usual
}

// Race returns the argument race if the race detector is enabled, and the argument usual otherwise.
func Race[T any](race, usual T) T {
	if raceEnabled {
		return race
	}
	return usual
}

// SkipShort skips the test under -short, unless the environment variable RESIDE_SLOW is 1. The skip message is
// "not with -short: it " followed by reason.
func SkipShort(t testing.TB, reason string) {
	t.Helper()
	if testing.Short() && os.Getenv("RESIDE_SLOW") != "1" {
		t.Skip("not with -short: it " + reason)
	}
}

// Sequential marks a slow test that makes one call at a time. It is skipped under -short with the race detector,
// which makes it ten times slower and has little to find in it.
func Sequential(t testing.TB) {
	t.Helper()
	if raceEnabled {
		SkipShort(t, "makes one call at a time, so the race detector adds little")
	}
}

// Slow marks a test that takes seconds of CPU time. It is skipped as by SkipShort, except with the race detector.
func Slow(t testing.TB) {
	t.Helper()
	if !raceEnabled {
		SkipShort(t, "is slow")
	}
}

// GoArgs returns the arguments for a go command, such as build or run, on a program that a test uses once.
// The named packages are not optimized and the binary has no debug information, which halves the time.
func GoArgs(command string, args ...string) []string {
	flags := []string{command, "-gcflags=-N -l -dwarf=false", "-ldflags=-s -w"}
	return append(flags, args...)
}
