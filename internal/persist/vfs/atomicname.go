package vfs

import (
	"errors"
	"io/fs"
)

// An AtomicName is a file name whose file is replaced atomically and durably, with a rollback on failure. It is not
// safe for concurrent use.
type AtomicName struct {
	FS   FS
	Name string

	needsRollback bool   // Name refers to the file of a failed Replace
	before        string // hard link to the previous file, or "" if there was none
}

// backupSuffix ends the name of the hard link that Replace makes to the old file, for a rollback.
const backupSuffix = ".before"

// Replace durably renames the given file, which must already be synced, to t.Name. On error it restores the file
// that t.Name referred to before. If restoring fails too, the next call of Rollback or Open tries again. Restoring
// needs hard links, so on a file system without them t.Name may refer to either file after an error.
func (t *AtomicName) Replace(from string) error {
	// A pending rollback comes first, or the file of the failed call would be saved as the previous one.
	if err := t.Rollback(); err != nil {
		return err
	}

	// The old file gets a second name instead of being renamed, so that t.Name exists at every moment.
	before := from + backupSuffix
	err := t.FS.Link(t.Name, before)
	linked := err == nil
	none := errors.Is(err, fs.ErrNotExist)

	if err = t.FS.Rename(from, t.Name); err == nil {
		err = t.FS.Sync()
	}

	switch {
	case err != nil && linked:
		t.needsRollback = true
		t.before = before
	case err != nil && none:
		t.needsRollback = true
		t.before = ""
	case linked:
		_ = t.FS.Remove(before) // a leftover is cleaned up later
	}
	_ = t.Rollback() // retried by the next call
	return err
}

// Rollback undoes a failed Replace, if there was one: it restores the previous file, or removes the name if there
// was none.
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
		_ = t.FS.Sync() // either file is complete if this fails
	}
	return err
}

// Open opens the file of the last successful Replace, even if a rollback is still pending.
func (t *AtomicName) Open() (File, error) {
	switch {
	case t.Rollback() == nil:
		return t.FS.Open(t.Name)
	case t.before == "":
		return nil, pathError("open", t.Name, fs.ErrNotExist)
	}
	return t.FS.Open(t.before)
}

// NeedsRollback reports whether the name still refers to the file of a failed Replace.
func (t *AtomicName) NeedsRollback() bool { return t.needsRollback }

// Needs reports whether a pending rollback needs the named file, which must then not be removed.
func (t *AtomicName) Needs(name string) bool { return t.needsRollback && t.before == name }
