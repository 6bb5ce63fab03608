package backup

import (
	"cmp"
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
	noHistory    = "-"
	markerHeader = "reside backup 1\n"
	maxMarks     = 24 // so that the file fits in one block of the disk
)

// A mark describes an entry that the directory has uploaded, or tried to.
type mark struct {
	sequence   int64
	id, writer string
	position   int64
	history    string // or noHistory
}

func markOf(e *Entry) mark {
	return mark{e.Sequence, e.ID, e.Writer, e.Position, cmp.Or(e.History, noHistory)}
}

// covers reports whether a directory with k has the data of e. That includes the earlier entries of k's writer, and a
// close entry after k, which changes no data.
func (k mark) covers(e *Entry) bool {
	isEarlier := k.writer == e.Writer && k.sequence > e.Sequence
	closesK := e.Kind == KindClose && k.id == e.Previous
	return k.id == e.ID || isEarlier || closesK
}

// A marker is the content of the file MarkerName, oldest first. For each of the directory's recent claims it has the
// last attempted entry, and the confirmed one before it.
//
// The earlier claims let the directory return to a backup that it has left, as when a volume is mounted again.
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
		if _, err := fmt.Sscan(line, &m.sequence, &m.id, &m.writer, &m.position, &m.history); err == nil {
			marks = append(marks, m)
		}
	}
	return marks, nil
}

// covers reports whether a directory with m has the data of e.
func (m marker) covers(e *Entry) bool {
	return slices.ContainsFunc(m, func(k mark) bool { return k.covers(e) })
}

// confirmed returns the mark of the last entry that is known to be in the bucket. m must not be empty.
func (m marker) confirmed() mark {
	last := len(m) - 1
	if last > 0 && m[last-1].writer == m[last].writer {
		return m[last-1]
	}
	return m[last] // a claim, which has the position of the entry before it
}

// with returns the marker for an attempt to append next to the chain that ends with head.
func (m marker) with(head, next *Entry) marker {
	kept := slices.DeleteFunc(slices.Clone(m), func(k mark) bool { return k.writer == next.Writer })
	if next.Kind != KindClaim {
		kept = append(kept, markOf(head))
	}
	for i := 0; len(kept) >= maxMarks && i < len(kept); {
		if kept[i].covers(head) {
			i++
			continue
		}
		kept = slices.Delete(kept, i, i+1)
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
		text += fmt.Sprintln(k.sequence, k.id, k.writer, k.position, k.history)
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
