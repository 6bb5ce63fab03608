package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/vfs"
)

// MarkerName is the file in a store's directory that names the entries from which the directory can continue a backup.
const MarkerName = "BACKUP"

const (
	markerTemp   = MarkerName + ".next" // on some file systems, BACKUP.tmp is the backup.tmp of package durable
	markerHeader = "reside backup 1\n"
	maxMarks     = 16 // a writer that cannot confirm its claims adds a mark for each attempt
)

// A mark describes an entry that the directory has uploaded, or tried to.
type mark struct {
	sequence int64
	id       string
	position int64
	history  string // "-" for none
}

func markOf(e *Entry) mark {
	m := mark{e.Sequence, e.ID, e.Position, e.History}
	if m.history == "" {
		m.history = "-"
	}
	return m
}

// names reports whether k stands for e. A close entry changes no data, so the mark of its predecessor does too.
func (k mark) names(e *Entry) bool {
	if e.Kind == KindClose && k.id == e.Previous {
		return true
	}
	return k.id == e.ID
}

// A marker is the content of the file MarkerName: the last confirmed entry, and the entries attempted since.
type marker []mark

// readMarker returns the marker of dir. It ignores lines that it cannot parse, which can only cause a conflict.
func readMarker(dir vfs.FS) (marker, error) {
	f, err := dir.Open(MarkerName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	text, err := readUpTo(f, 1<<16)
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}

	var marks marker
	for line := range strings.Lines(string(text)) {
		var m mark
		if _, err := fmt.Sscan(line, &m.sequence, &m.id, &m.position, &m.history); err == nil {
			marks = append(marks, m)
		}
	}
	return marks, nil
}

// names reports whether m has a mark for e.
func (m marker) names(e *Entry) bool {
	return slices.ContainsFunc(m, func(k mark) bool { return k.names(e) })
}

// with returns the marker for an attempt to append next to the chain that ends with head.
func (m marker) with(head, next *Entry) marker {
	kept := slices.DeleteFunc(slices.Clone(m), func(k mark) bool {
		// A claim of an earlier attempt may still arrive. After the first confirmed entry, none can succeed.
		mayArrive := next.Kind == KindClaim && k.sequence > head.Sequence
		return !k.names(head) && !mayArrive
	})
	if len(kept) >= maxMarks {
		kept = slices.Delete(kept, 1, 2)
	}
	return append(kept, markOf(next))
}

// write replaces the marker of dir with m, atomically and durably.
func (m marker) write(dir vfs.FS) error {
	if err := removeIfExists(dir, markerTemp); err != nil {
		return err
	}
	f, err := dir.Create(markerTemp)
	if err != nil {
		return err
	}
	text := markerHeader
	for _, k := range m {
		text += fmt.Sprintln(k.sequence, k.id, k.position, k.history)
	}
	_, err = io.WriteString(f, text)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := dir.Rename(markerTemp, MarkerName); err != nil {
		return err
	}
	return dir.Sync()
}

func removeIfExists(dir vfs.FS, name string) error {
	if err := dir.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Reconcile removes the marks of the entries whose records dir has lost, as after a repair of its log. The directory's
// data ends at position of history; isEmpty means that it has no data files. Reconcile must be called before the store
// accepts a write, even without a backup, because other records will then reach the same positions.
func Reconcile(dir vfs.FS, history string, position int64, isEmpty bool) error {
	marks, err := readMarker(dir)
	if err != nil {
		return err
	}
	kept := slices.DeleteFunc(slices.Clone(marks), func(k mark) bool {
		if k.history == history {
			return k.position > position
		}
		// Data with another history has replaced the old data on purpose, but a directory without any has lost it.
		return isEmpty
	})
	if len(kept) == len(marks) {
		return nil
	}
	if len(kept) > 0 {
		return kept.write(dir)
	}
	if err := dir.Remove(MarkerName); err != nil {
		return err
	}
	return dir.Sync()
}
