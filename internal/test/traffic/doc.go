// Package traffic tests every reader of bytes with realistic input: all commands, values from one byte to
// several megabytes, and reads that end at random offsets. It has tests only.
//
// The commands come from the test scripts, which call every command, so a new command is included
// automatically. Tests that use only small values or whole writes miss faults in how a reader grows,
// reuses and releases its buffers.
//
// The package also tests that input past the limits in store/LIMITS.md is refused cheaply.
//
// The files named openloop test that a busy store recovers from a pause. Their load is an open loop: requests arrive
// at a fixed rate whether or not earlier ones have finished, as they do in a service. A closed loop of workers slows
// down with the store, so it never builds the backlog that can keep a store from recovering. That test measures wall
// time, so it runs only with a flag, and needs an idle machine:
//
//	go test ./internal/test/traffic -v -run TestRecoversFromPauses -rate 10000
package traffic
