package vfs

import (
	"errors"
	"io/fs"
)

// AtomicName is a name that files are given one after another, for good or not at all. Calls come
// one at a time.
type AtomicName struct {
	FS   FS
	Name string

	needsRollback bool   // the file that has the name should not have it
	before        string // another name of the file that should, "" if there is none
}

// backupSuffix ends the name of the hard link that Replace makes to the old file, for a rollback.
const backupSuffix = ".before"

// Replace gives the name to a file whose bytes are durable, and makes that durable. On an error
// the name is as it was: Settle and Open see to that where the disk refuses it at first. A
// file system without links cannot bring back what was replaced, and has either file then.
func (t *AtomicName) Replace(from string) error {
	if err := t.Rollback(); err != nil {
		return err
	}
	before := from + backupSuffix
	err := t.FS.Link(t.Name, before)
	linked, none := err == nil, errors.Is(err, fs.ErrNotExist)
	if err = t.FS.Rename(from, t.Name); err == nil {
		err = t.FS.Sync()
	}
	switch {
	case err != nil && linked:
		t.needsRollback, t.before = true, before
	case err != nil && none:
		t.needsRollback, t.before = true, ""
	case linked:
		_ = t.FS.Remove(before) // what is left is swept up
	}
	_ = t.Rollback() // it is tried again
	return err
}

// Rollback takes the name from a file that could not be given it for good.
func (t *AtomicName) Rollback() (err error) {
	switch {
	case !t.needsRollback:
		return nil
	case t.before != "":
		err = t.FS.Rename(t.before, t.Name)
	default:
		if err = t.FS.Remove(t.Name); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err == nil {
		t.needsRollback = false
		_ = t.FS.Sync() // or both are whole files
	}
	return err
}

// Open opens the file that has the name by right.
func (t *AtomicName) Open() (File, error) {
	switch {
	case t.Rollback() == nil:
		return t.FS.Open(t.Name)
	case t.before == "":
		return nil, pathError("open", t.Name, fs.ErrNotExist)
	}
	return t.FS.Open(t.before)
}

// NeedsRollback reports whether the name has a file that should not have it.
func (t *AtomicName) NeedsRollback() bool { return t.needsRollback }

// Needs reports whether a file is needed as the one that should have the name.
func (t *AtomicName) Needs(name string) bool { return t.needsRollback && t.before == name }
