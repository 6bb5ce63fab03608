package durable

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/persist/backup"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/persist"
)

// minRetainedLog is the least size up to which old log segments are retained for a backup that is behind.
const minRetainedLog = 256 << 20

var (
	errBackupNeedsLog = asynclog.Errorf("reside: cannot disable the append log, because the continuous backup reads it")
	errUploadEvicted  = asynclog.Errorf("the disk has no room to retain the snapshot until it is uploaded")
)

// A backupSource gives a backup.Writer access to a Manager's files, and keeps those that wait for it within the disk.
type backupSource struct {
	manager *Manager
	log     *wal.Log
	writer  *backup.Writer
	saving  atomic.Bool                  // OpenSnapshot holds the save lock, or waits for it
	upload  atomic.Pointer[uploadedFile] // the last result of OpenSnapshot
}

// LastBackupLoss returns when the continuous backup last found that its bucket had lost objects, or a time long ago.
func (m *Manager) LastBackupLoss() time.Time {
	if m.backup == nil {
		return time.Time{}
	}
	return m.backup.writer.LastLoss()
}

// SyncBackup waits until the backup has all earlier writes. It returns ErrNoBackup if there is none.
func (m *Manager) SyncBackup(ctx context.Context) error {
	if m.backup == nil {
		return ErrNoBackup
	}
	return m.backup.writer.Sync(ctx)
}

// ErrNoBackup is the error of SyncBackup for a store without a backup. It matches ErrNoBackend.
var ErrNoBackup error = noBackupError{}

type noBackupError struct{}

func (noBackupError) Error() string {
	return "reside: store has no continuous backup; open it with a directory and Options.Backup"
}

func (noBackupError) Unwrap() error { return ErrNoBackend }

// Now implements backup.Source.
func (b *backupSource) Now() int64 { return b.manager.eng.Now() }

// Databases implements backup.Source.
func (b *backupSource) Databases() int { return b.manager.eng.Databases() }

// Sync implements backup.Source.
func (b *backupSource) Sync() backup.End { return b.manager.journal.syncAndWatch(b.writer.OnWrite) }

// Read implements backup.Source.
func (b *backupSource) Read(history string, after, upTo int64, apply func([]persist.Record) bool) error {
	return b.log.Read(history, after, upTo, apply)
}

// Retain implements backup.Source.
func (b *backupSource) Retain(history string, after int64) { b.log.Retain(history, after) }

// Fence implements backup.Source.
func (b *backupSource) Fence(err error) {
	j := b.manager.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	j.fence = fmt.Errorf("%w: %w", ErrDisk, err)
	j.blocked.Store(true)
	j.broadcast()
}

// OpenSnapshot implements backup.Source.
func (b *backupSource) OpenSnapshot(ctx context.Context, fresh bool) (*backup.File, error) {
	// The flag is set before the lock is taken, so that Save never returns ErrSaving because of this call. The lock also
	// keeps the next snapshot from deleting the file before it is open.
	m := b.manager
	b.saving.Store(true)
	defer b.saving.Store(false)
	if err := m.acquire(ctx); err != nil {
		return nil, err
	}
	defer m.release()
	if fresh {
		if err := m.save(ctx, throttled, rewriting); err != nil {
			return nil, err
		}
	}

	// Only Open knows which snapshots were committed. A failed commit may have left a later file.
	in, err := m.snaps.Open(ctx)
	if err != nil {
		return nil, err
	}
	about := in.About()
	if err := in.Close(); err != nil {
		return nil, err
	}
	for _, file := range slices.Backward(completeSnapshots(m.space.snaps)) {
		if file.Position == about.Position {
			return b.openFile(file, about)
		}
	}
	return nil, persist.ErrNoSnapshot
}

func (b *backupSource) openFile(file snapdir.File, about persist.Snapshot) (*backup.File, error) {
	f, err := b.manager.files.fs.Open(file.Name)
	if err != nil {
		return nil, err
	}
	upload := &uploadedFile{name: file.Name, file: f}
	b.upload.Store(upload)
	return &backup.File{ReaderAt: upload, Closer: upload, Size: file.Size, About: about}, nil
}

// onTrim is called when a snapshot has made old log segments unnecessary for a restart.
func (b *backupSource) onTrim() {
	retained := b.log.RetainedSize()
	if retained == 0 {
		return
	}

	if retained > b.retentionLimit() {
		b.releaseLog()
	}
	b.writer.Hurry()
}

// retentionLimit returns how many bytes of old log segments may wait for their upload.
func (b *backupSource) retentionLimit() int64 {
	// A log that is smaller than the snapshot is also uploaded sooner.
	limit := int64(minRetainedLog)
	if files := completeSnapshots(b.manager.space.snaps); len(files) > 0 {
		limit = max(limit, files[len(files)-1].Size)
	}

	// A busy store writes that much while a healthy bucket pauses for a few seconds, so such a backup may use half of
	// the available space. A broken one may not, because it would also get there, and a quota may be far lower.
	if free, ok := vfs.Free(b.manager.files.fs); ok && !b.writer.IsBroken() {
		limit = max(limit, free)
	}
	return limit
}

// releaseFiles frees the disk space that only the backup uses, and reports whether there was any.
func (b *backupSource) releaseFiles() bool {
	if b.log.RetainedSize() > 0 {
		b.releaseLog()
		return true
	}

	// A snapshot that the store has deleted occupies the disk as long as it is open.
	upload := b.upload.Load()
	if upload == nil {
		return false
	}
	files := completeSnapshots(b.manager.space.snaps)
	kept := files[max(len(files)-max(b.manager.space.keep, 1), 0):]
	if slices.ContainsFunc(kept, func(f snapdir.File) bool { return f.Name == upload.name }) {
		return false
	}
	return upload.closeWith(errUploadEvicted)
}

// releaseLog deletes the log segments that the backup has yet to read. It will continue from a snapshot.
func (b *backupSource) releaseLog() {
	b.log.Retain("", 0)
	b.manager.eng.Log().Emit("backup behind", slog.LevelWarn,
		"log deleted before its upload, to save disk space: the backup will have a gap, and continue from a snapshot")
}

// An uploadedFile is a snapshot file that may be closed while it is being read.
type uploadedFile struct {
	name string
	file vfs.File

	mu     sync.RWMutex // held for reading during ReadAt
	closed error        // the result of later reads
}

func (f *uploadedFile) ReadAt(b []byte, offset int64) (int, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.closed != nil {
		return 0, f.closed
	}
	return f.file.ReadAt(b, offset)
}

func (f *uploadedFile) Close() error {
	f.closeWith(fs.ErrClosed)
	return nil
}

// closeWith closes the file, unless it is closed already, and reports whether it did.
func (f *uploadedFile) closeWith(why error) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed != nil {
		return false
	}
	f.closed = why
	_ = f.file.Close() // nothing was written
	return true
}

// syncAndWatch syncs the log and returns its end. It arranges for one call of onChange, with j.mu held and the time in
// Unix milliseconds, when the data next changes after that end.
func (j *journal) syncAndWatch(onChange func(clock int64)) backup.End {
	j.mu.Lock()
	j.watch = onChange
	end := backup.End{History: j.history, Position: j.seq, Expirations: j.expirations}
	concurrent := j.mapped != nil
	j.mu.Unlock()

	if j.durable.Load() < end.Position {
		j.syncUpTo(end.Position, concurrent)
	}

	// After a switch of histories, the durable position is not comparable.
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.history == end.History {
		end.Durable = min(j.durable.Load(), end.Position)
	}
	end.Suspended = j.state != running
	return end
}

// notify calls and clears j.watch. j.mu must be held.
func (j *journal) notify(clock int64) {
	onChange := j.watch
	j.watch = nil
	onChange(clock)
}
