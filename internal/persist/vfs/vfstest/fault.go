package vfstest

import (
	"fmt"
	"slices"
)

// A Fault is called before each file system operation. If it returns an error, the operation fails with that error.
// It runs in the caller's goroutine without locks, so it may block, or inspect, clone or crash the directory.
type Fault func(Call) error

// FailAt returns a Fault that fails only the n'th call, with err.
func FailAt(n int, err error) Fault {
	return func(c Call) error {
		if c.N == n {
			return err
		}
		return nil
	}
}

// FailFrom returns a Fault that fails the n'th call and all later calls with err.
func FailFrom(n int, err error) Fault {
	return func(c Call) error {
		if c.N >= n {
			return err
		}
		return nil
	}
}

// Fail returns a Fault that fails all calls of the given operations with err.
func Fail(err error, ops ...Op) Fault {
	return func(c Call) error {
		if slices.Contains(ops, c.Op) {
			return err
		}
		return nil
	}
}

// A ShortError returned by a Fault simulates a short write: Write writes Bytes bytes and then returns Err. Other
// operations just return Err.
type ShortError struct {
	Bytes int
	Err   error
}

// Error returns the number of bytes written and the cause.
func (e *ShortError) Error() string { return fmt.Sprintf("after %d bytes: %v", e.Bytes, e.Err) }

// Unwrap returns Err.
func (e *ShortError) Unwrap() error { return e.Err }

// A Call describes one operation on a directory, a file or a lock.
type Call struct {
	N     int    // sequence number since Inject, starting at 1
	Op    Op     // the operation
	Name  string // file name as opened; the old name for a rename or link; "." for the directory
	Bytes int    // buffer size of a Read or Write
}

// String formats the call like "12 write log (40 bytes)".
func (c Call) String() string {
	if c.Bytes > 0 {
		return fmt.Sprintf("%d %s %s (%d bytes)", c.N, c.Op, c.Name, c.Bytes)
	}
	return fmt.Sprintf("%d %s %s", c.N, c.Op, c.Name)
}

// An Op identifies a file system operation.
type Op int

// The methods of FS and File. OpUnlock is the Close method of a lock.
const (
	OpCreate Op = iota
	OpOpen
	OpRemove
	OpRename
	OpLink
	OpList
	OpSyncDir
	OpLock
	OpUnlock
	OpRead
	OpReadAt
	OpWrite
	OpSize
	OpTruncate
	OpSync
	OpClose
)

// String returns the name of the operation.
func (o Op) String() string {
	return [...]string{"create", "open", "remove", "rename", "link", "list", "sync directory", "lock", "unlock",
		"read", "read at", "write", "size", "truncate", "sync", "close"}[o]
}
