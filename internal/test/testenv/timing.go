package testenv

import "time"

// HangTimeout is how long a test waits for an event that must happen. It only turns a hang into a failure, so it
// allows for the race detector or an emulator on a busy machine.
const HangTimeout = 3 * time.Minute

// RealTimeout is the length of a timeout or TTL that a test waits for, and that must not elapse during a few round
// trips on a busy machine. Use it in a parallel test, and only where real sockets or processes rule out package synctest.
const RealTimeout = 3 * time.Second
