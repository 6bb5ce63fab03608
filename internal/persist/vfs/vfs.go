// Package vfs abstracts the file system for persistence: one directory of append-only files. OS returns a real
// directory, and package vfstest has directories that simulate crashes and failures.
//
// # Durability
//
// A file's bytes are durable once its Sync has returned. Its directory entry is durable once a later Sync of the
// directory has returned. Until then both may be lost, wholly or partly, in any order. To replace a file:
//
//	Create next, Write, Sync        the bytes are durable
//	Rename next to current          readers see the old file or the new one
//	Sync the directory              only now is the new file durable
//
// A failed Sync cannot be retried: operating systems mark the bytes as clean, and the next Sync returns nil without
// writing them. Write to a new file instead.
package vfs

import (
	"errors"
	"io"
)

// An FS is one directory. It is safe for concurrent use. Its methods return fs.ErrInvalid for a name that IsName
// rejects, fs.ErrNotExist for a missing file, and fs.ErrClosed for a closed one.
type FS interface {
	// Create creates the named file. It returns fs.ErrExist if the file exists.
	Create(name string) (File, error)
	// Open opens a file for reading and appending.
	Open(name string) (File, error)
	// Remove deletes the named file. On Windows the file must not be open.
	Remove(name string) error
	// Rename renames a file. If to exists, it is replaced and the file inherits its permissions. On Windows neither
	// file may be open.
	Rename(from, to string) error
	// Link creates to as a hard link to from. It returns fs.ErrExist if to exists. Not all file systems support it.
	Link(from, to string) error
	// List returns the sorted names of all files, including lock files.
	List() ([]string, error)
	// Sync makes creations, links, removals and renames durable. If it fails, the changes since the last successful
	// Sync may be lost, even if a later Sync succeeds.
	Sync() error
	// Lock locks the named file, creating it if necessary, to mark the directory as in use. It returns ErrLocked if
	// the file is already locked. The lock is released when the result is closed or garbage collected, or when the
	// process exits for any reason.
	Lock(name string) (io.Closer, error)
}

// A File is an open file. Only ReadAt, Size and Sync are safe for concurrent use.
type File interface {
	io.Reader   // reads sequentially from the start
	io.ReaderAt // reads at any offset
	io.Writer   // appends
	io.Closer   // does not sync
	// Size returns the size of the file in bytes.
	Size() (int64, error)
	// Truncate shortens the file to size bytes. It returns fs.ErrInvalid if the file is shorter than that.
	Truncate(size int64) error
	// Sync makes the file's bytes durable. If it fails, the bytes written since the last successful Sync may be
	// lost, even if a later Sync succeeds.
	Sync() error
}

// ErrLocked is returned by Lock when another process or store holds the lock.
var ErrLocked = errors.New("vfs: directory is in use by another process or store")

// unwrap returns the directory to which d forwards its operations, or d itself.
func unwrap(d FS) FS {
	if wrapper, ok := d.(interface{ Unwrap() FS }); ok {
		return unwrap(wrapper.Unwrap())
	}
	return d
}
