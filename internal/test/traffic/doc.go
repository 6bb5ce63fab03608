// Package traffic tests every reader of bytes with realistic input: all commands, values from one byte to
// several megabytes, and reads that end at random offsets. It has tests only.
//
// The commands come from the test scripts, which call every command, so a new command is included
// automatically. Tests that use only small values or whole writes miss faults in how a reader grows,
// reuses and releases its buffers.
package traffic
