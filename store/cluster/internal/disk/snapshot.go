package disk

import (
	"fmt"
	"io"
	"strconv"
	"strings"
)

const (
	snapshotPrefix = filePrefix + "snapshot-"
	snapshotSuffix = ".rsnap"
)

func snapshotName(number uint64) string {
	return fmt.Sprintf("%s%010d%s", snapshotPrefix, number, snapshotSuffix)
}

// snapshotNumber returns the number in a snapshot's file name, or 0 for any other name.
func snapshotNumber(name string) uint64 {
	n, err := strconv.ParseUint(strings.TrimSuffix(strings.TrimPrefix(name, snapshotPrefix), snapshotSuffix), 10, 63)
	if err != nil || snapshotName(n) != name {
		return 0
	}
	return n
}

func isSnapshot(name string) bool { return snapshotNumber(name) != 0 }

// SaveSnapshot durably stores the output of write in a new file and returns its name. The caller must either use the
// name in an Update or pass it to Discard. On error the file is removed.
func (d *Dir) SaveSnapshot(write func(io.Writer) error) (file string, err error) {
	defer d.updateFree()
	file = snapshotName(d.lastSnapshot.Add(1))
	if err := d.fs.writeFile(file, write); err != nil {
		d.Discard(file) // the rename may have succeeded, and only the sync of the directory failed
		return "", fmt.Errorf("cannot save snapshot: %w", err)
	}
	return file, nil
}

// OpenSnapshot opens a file that SaveSnapshot has written. The name "" opens an empty file.
func (d *Dir) OpenSnapshot(file string) (io.ReadCloser, error) {
	if file == "" {
		return io.NopCloser(strings.NewReader("")), nil
	}
	return d.fs.Open(file)
}

// Discard removes a saved snapshot. The file must not have been passed to Write, even in a call that failed.
func (d *Dir) Discard(file string) {
	if isSnapshot(file) {
		_ = d.fs.Remove(file) // Open removes a leftover file
		_ = d.fs.Remove(file + sumsSuffix)
	}
}
