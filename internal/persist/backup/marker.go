package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/persist/vfs"
)

// MarkerName is the file in a store's directory that names the entries from which the directory can continue a backup.
const MarkerName = "BACKUP"

const (
	markerTemp     = MarkerName + ".next" // on some file systems, BACKUP.tmp is the backup.tmp of package durable
	noHistory      = "-"
	markerHeader   = "reside backup 1\n"
	fingerprintKey = "file "
	displacedKey   = "displaced"
	maxMarks       = 24 // so that the file fits in one block of the disk
)

// A relation says how far a directory is known to be the one that has written an entry.
type relation int

const (
	sameMount  relation = iota // it is, so its lock shows that the writer has ended
	sameVolume                 // it is, unless its whole volume has been cloned
	unrelated                  // it is another one, or has been copied file by file
)

// A mark describes an entry that the directory has uploaded, or tried to.
type mark struct {
	sequence   int64
	id, writer string
	position   int64
	history    string // or noHistory
	relation   relation
}

func markOf(e *Entry) mark {
	return mark{e.Sequence, e.ID, e.Writer, e.Position, cmp.Or(e.History, noHistory), sameMount}
}

// covers reports whether a directory with k has the data of e. That includes the earlier entries of k's writer, and a
// close entry after k, which changes no data.
func (k mark) covers(e *Entry) bool {
	isEarlier := k.writer == e.Writer && k.sequence > e.Sequence
	closesK := e.Kind == KindClose && k.id == e.Previous
	return k.id == e.ID || isEarlier || closesK
}

// A marker is the content of the file MarkerName.
type marker struct {
	// For each of the directory's recent claims, marks has the last attempted entry and the confirmed one before it, oldest
	// first. The earlier claims let the directory return to a backup that it has left, as when a volume is mounted again.
	marks []mark
	// displaced is set from a conflict until the directory's next claim.
	displaced bool
}

// readMarker returns the marker of dir. It ignores lines that it cannot parse, which can only cause a conflict.
func readMarker(dir vfs.FS) (marker, error) {
	f, err := dir.Open(MarkerName)
	if errors.Is(err, fs.ErrNotExist) {
		return marker{}, nil
	}
	if err != nil {
		return marker{}, err
	}
	text, err := readUpTo(f, 1<<16)
	fingerprint, statErr := vfs.FingerprintOf(f)
	if err := errors.Join(err, statErr, f.Close()); err != nil {
		return marker{}, err
	}

	var m marker
	closest := unrelated // a file without a fingerprint may be the copy of a running store's
	for line := range strings.Lines(string(text)) {
		var k mark
		n, _ := fmt.Sscan(line, &k.sequence, &k.id, &k.writer, &k.position, &k.history, &k.relation)
		value, isFingerprint := strings.CutPrefix(strings.TrimSpace(line), fingerprintKey)
		switch {
		case n >= 5 && isID(k.writer):
			k.relation = min(max(k.relation, closest), unrelated)
			m.marks = append(m.marks, k)
		case isFingerprint:
			closest = relationOf(fingerprint, value)
		case strings.TrimSpace(line) == displacedKey:
			m.displaced = true
		}
	}
	return m, nil
}

// relationOf compares the fingerprint of a file with the one that was written into it.
func relationOf(now vfs.Fingerprint, written string) relation {
	then, err := vfs.ParseFingerprint(written)
	switch {
	case err != nil || !now.SameFile(then):
		return unrelated
	case now != then:
		return sameVolume
	}
	return sameMount
}

// find reports whether a directory with m has the data of e, and returns its relation to the writer of e.
func (m *marker) find(e *Entry) (rel relation, isCovered bool) {
	i := slices.IndexFunc(m.marks, func(k mark) bool { return k.covers(e) })
	if i >= 0 {
		return m.marks[i].relation, true
	}

	// The claims that no longer have a mark precede the oldest one with their lineage.
	i = slices.IndexFunc(m.marks, func(k mark) bool { return lineage(k.writer) == lineage(e.Writer) })
	if i >= 0 && e.Sequence < m.marks[i].sequence {
		return m.marks[i].relation, true
	}
	return unrelated, false
}

// lineage returns the part of a claim's ID that is the same for consecutive claims of one directory.
func lineage(id string) string { return id[:len(id)/2] }

// isOwner reports whether the directory was the writer of its backup when it last looked, or has never had one.
func (m *marker) isOwner() bool {
	isCopy := len(m.marks) > 0 && m.confirmed().relation == unrelated
	return !isCopy && !m.displaced
}

// confirmed returns the mark of the last entry that is known to be in the bucket. m must have marks.
func (m *marker) confirmed() mark {
	last := len(m.marks) - 1
	if last > 0 && m.marks[last-1].writer == m.marks[last].writer {
		return m.marks[last-1]
	}
	return m.marks[last] // a claim, which has the position of the entry before it
}

// with returns the marker for an attempt to append next to the chain that ends with head.
func (m *marker) with(head, next *Entry) marker {
	kept := slices.DeleteFunc(slices.Clone(m.marks), func(k mark) bool { return k.writer == next.Writer })
	if next.Kind != KindClaim {
		kept = append(kept, markOf(head))
	}
	kept = kept[max(len(kept)-maxMarks+1, 0):]
	return marker{marks: append(kept, markOf(next))}
}

// write replaces the marker of dir with m, atomically and durably.
func (m *marker) write(dir vfs.FS) error {
	if err := removeIfExists(dir, markerTemp); err != nil {
		return err
	}
	f, err := dir.Create(markerTemp)
	if err != nil {
		return err
	}
	fingerprint, err := vfs.FingerprintOf(f)
	text := markerHeader + fingerprintKey + fingerprint.String() + "\n"
	if m.displaced {
		text += displacedKey + "\n"
	}
	for _, k := range m.marks {
		text += fmt.Sprintln(k.sequence, k.id, k.writer, k.position, k.history, k.relation)
	}
	if err == nil {
		_, err = io.WriteString(f, text)
	}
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
	m, err := readMarker(dir)
	if err != nil {
		return err
	}
	before := len(m.marks)
	m.marks = slices.DeleteFunc(m.marks, func(k mark) bool {
		if k.history == history {
			return k.position > position
		}
		// Data with another history has replaced the old data on purpose, but a directory without any has lost it.
		return isEmpty
	})
	if len(m.marks) == before {
		return nil
	}
	if len(m.marks) > 0 || m.displaced {
		return m.write(dir)
	}
	if err := dir.Remove(MarkerName); err != nil {
		return err
	}
	return dir.Sync()
}
