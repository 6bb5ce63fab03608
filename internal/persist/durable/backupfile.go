package durable

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
)

// Backup files are named backup-0000000001.rsnap and so on.
const (
	backupPrefix = "backup-"
	backupSuffix = ".rsnap"
	backupTemp   = "backup.tmp"
	maxBackups   = 3
)

var errNoDir = asynclog.Errorf("cannot write a backup file: the store has no data directory")

// Persists reports whether the store has data on disk, or is configured to write it there.
func (m *Manager) Persists() bool {
	return m.LogOn() || len(m.Config().Rules) > 0 || m.saved.Load()
}

// SaveBackupFile writes the store's data to a new backup file in its directory, and returns the path when the file
// is durable. The file has the format of Store.Backup. At most maxBackups files are retained.
func (m *Manager) SaveBackupFile(ctx context.Context) (path string, err error) {
	if m.files.fs == nil {
		return "", errNoDir
	}
	name, err := m.saveBackupIn(ctx, m.files.fs)
	return filepath.Join(m.Dir, name), err
}

func (m *Manager) saveBackupIn(ctx context.Context, dir vfs.FS) (name string, err error) {
	// Concurrent backups would choose the same number and share the temporary file.
	m.backupMu.Lock()
	defer m.backupMu.Unlock()

	files, err := listBackups(dir)
	if err != nil {
		return "", err
	}
	next := backupFile{number: 1}
	if len(files) > 0 {
		next.number = files[len(files)-1].number + 1
	}

	if next.size, err = m.writeBackup(ctx, dir, next.name()); err != nil {
		return "", err
	}

	// Older backups are deleted only now that the new one is durable, so a failed backup costs none of them.
	files = append(files, next)
	for len(files) > maxBackups {
		i := expendable(files)
		_ = dir.Remove(files[i].name()) // the next backup tries again
		files = slices.Delete(files, i, i+1)
	}
	return next.name(), nil
}

// writeBackup writes a snapshot to the named file in dir, atomically and durably, and returns its size.
func (m *Manager) writeBackup(ctx context.Context, dir vfs.FS, name string) (size int64, err error) {
	_ = dir.Remove(backupTemp) // left by a killed process
	f, err := dir.Create(backupTemp)
	if err != nil {
		return 0, err
	}

	if _, err = Export(ctx, m.eng, m, nil, fileBackend{f}); err == nil {
		size, err = f.Size()
	}
	err = errors.Join(err, f.Close())

	// Export has synced the file, so a crash cannot leave an incomplete backup under the final name.
	if err == nil {
		target := vfs.AtomicName{FS: dir, Name: name}
		err = target.Replace(backupTemp)
	}
	if err != nil {
		_ = dir.Remove(backupTemp)
	}
	return size, err
}

// fileBackend writes one snapshot to an open file.
type fileBackend struct{ file vfs.File }

func (p fileBackend) Create(_ context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	buf := bufio.NewWriter(p.file)
	w, err := snapshot.NewWriter(buf, about, snapshot.Options{})
	return fileWriter{w, buf, p.file}, err
}

type fileWriter struct {
	*snapshot.Writer
	buf  *bufio.Writer
	file vfs.File
}

func (w fileWriter) Commit() error {
	// Close writes the trailer into the buffer, and the sync covers only what has left the buffer.
	closeErr := w.Close()
	flushErr := w.buf.Flush()
	syncErr := w.file.Sync()
	return cmp.Or(closeErr, flushErr, syncErr)
}

func (w fileWriter) Abort() error { return nil }

type backupFile struct{ number, size int64 }

func (b backupFile) name() string {
	return fmt.Sprintf("%s%010d%s", backupPrefix, b.number, backupSuffix)
}

// listBackups returns the backup files of a directory, oldest first.
func listBackups(dir vfs.FS) (files []backupFile, err error) {
	names, err := dir.List()
	for _, name := range names {
		var b backupFile
		digits := strings.TrimSuffix(strings.TrimPrefix(name, backupPrefix), backupSuffix)
		b.number, _ = strconv.ParseInt(digits, 10, 64)

		// The caller deletes listed files, so only a name that this package could have written counts.
		if b.name() != name {
			continue
		}

		f, err := dir.Open(name)
		if err != nil {
			return nil, err
		}
		b.size, err = f.Size()
		if err = errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
		files = append(files, b)
	}
	return files, err
}

// expendable returns the index of the backup file to delete when there are too many. files must be sorted oldest
// first. The newest and the largest file are never chosen.
//
// Among the other files it prefers old and small ones. The oldest is the first candidate, and each later file
// becomes the candidate if it is less than half the size of the current candidate. The last candidate is the
// result.
func expendable(files []backupFile) int {
	largest := 0
	victim := -1
	for i, f := range files {
		if f.size >= files[largest].size {
			largest = i
		}
	}

	for i, f := range files[:len(files)-1] {
		if i != largest && (victim < 0 || 2*f.size < files[victim].size) {
			victim = i
		}
	}
	return victim
}
