package testenv

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// HangTimeout is how long a test waits for an event that must happen. It only turns a hang into a failure, so it
// allows for the race detector or an emulator on a busy machine.
const HangTimeout = 3 * time.Minute

// TimeSensitive runs a test that waits for a real timeout or TTL of length d, and that fails if d elapses too early.
// It calls test with d, and after each failure with five times as much. Only a failure with ten seconds or more
// fails t. Use it where real sockets or processes rule out package synctest.
func TimeSensitive(t testing.TB, d time.Duration, test func(t testing.TB, d time.Duration)) {
	t.Helper()
	for ; d < 10*time.Second; d *= 5 {
		a := &attempt{TB: t}
		var running sync.WaitGroup
		running.Go(func() { test(a, d) })
		running.Wait()
		if t.Skipped() {
			t.SkipNow()
		}
		if !a.Failed() {
			a.passed.Store(true)
			return
		}
		t.Logf("failed with a duration of %v; repeating with a longer one", d)
	}
	test(t, d)
}

// An attempt is a testing.TB whose failures are only logged.
type attempt struct {
	testing.TB
	failed atomic.Bool
	passed atomic.Bool // the attempt is the last one, so a failure in its cleanup fails the test
}

func (a *attempt) Fail() {
	a.failed.Store(true)
	if a.passed.Load() {
		a.TB.Fail()
	}
}

func (a *attempt) Failed() bool { return a.failed.Load() }
func (a *attempt) FailNow() {
	a.Fail()
	runtime.Goexit()
}
func (a *attempt) Error(args ...any) {
	a.Log(args...)
	a.Fail()
}
func (a *attempt) Fatal(args ...any) {
	a.Log(args...)
	a.FailNow()
}
func (a *attempt) Errorf(format string, args ...any) { a.Error(fmt.Sprintf(format, args...)) }
func (a *attempt) Fatalf(format string, args ...any) { a.Fatal(fmt.Sprintf(format, args...)) }

// CPUCost returns the CPU time of one call of f, which unlike wall time does not grow on a busy machine. It calls f
// many times, and counts the whole process, so the test must not be parallel. Compare the result only with another.
func CPUCost(t testing.TB, f func()) time.Duration {
	t.Helper()
	const span = 40 * time.Millisecond // several ticks of the coarsest clock
	runtime.GC()
	began := cpuTime(t)
	for calls := int64(1); ; calls++ {
		f()
		if used := cpuTime(t) - began; used >= span {
			return used / time.Duration(calls)
		}
	}
}
