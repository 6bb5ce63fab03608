package clocks

import "syscall"

// systemMillis returns the time of day in Unix milliseconds. It reads one clock through the vDSO, whereas time.Now
// reads two. It ignores the fake time of testing/synctest.
func systemMillis() int64 {
	var t syscall.Timeval
	_ = syscall.Gettimeofday(&t) // fails only for a bad address
	return t.Sec*1000 + t.Usec/1000
}
