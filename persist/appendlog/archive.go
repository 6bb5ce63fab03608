package appendlog

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"sync"
	"time"

	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
)

// archiver uploads completed segments to the archive, in order. Its goroutine runs only while segments are pending.
type archiver struct {
	log     *Log
	ctx     context.Context
	cancel  context.CancelFunc
	work    sync.WaitGroup
	retry   chan struct{}     // ends the pause between attempts
	done    map[fileName]bool // archived segments; this and the fields below are guarded by log.mu
	running bool
	stopped chan struct{} // closed when the running goroutine has nothing more to do
	err     error         // result of the last attempt
}

// Bounds of the exponential backoff between attempts. The delay doubles after each failure.
const (
	minBackoff = time.Second
	maxBackoff = time.Minute
)

func (a *archiver) init(l *Log) {
	a.log = l
	a.done = map[fileName]bool{}
	a.retry = make(chan struct{})
	a.ctx, a.cancel = context.WithCancel(context.Background())
}

// loadMarkers records which segments are already archived, based on the .archived marker files in the given
// directory listing. The caller must hold log.mu.
func (a *archiver) loadMarkers(all []string) {
	for _, s := range all {
		if n, suffix, ok := parseName(s); ok && suffix == archivedSuffix {
			a.done[n] = true
		}
	}
}

// forget deletes the .archived marker of the removed segment n. The caller must hold log.mu.
func (a *archiver) forget(n fileName) {
	if a.done[n] {
		delete(a.done, n)
		_ = a.log.fs.Remove(n.String() + archivedSuffix) // a stale marker is harmless
	}
}

// has reports whether segment n is archived or no archive is configured, so that n may be deleted. The caller must
// hold log.mu.
func (a *archiver) has(n fileName) bool { return a.log.opts.Archive == nil || a.done[n] }

// wake starts the archiver goroutine if a segment is pending and the goroutine is not running.
func (a *archiver) wake() {
	a.log.mu.Lock()
	defer a.log.mu.Unlock()
	if _, ok := a.next(); ok && !a.running && a.ctx.Err() == nil {
		a.running = true
		a.stopped = make(chan struct{})
		a.work.Go(a.run)
	}
}

// next returns the oldest completed segment that is not yet archived. The caller must hold log.mu.
func (a *archiver) next() (s segment, ok bool) {
	// The last segment may still grow, and a segment is uploaded only once.
	for _, s := range a.log.segments[:max(len(a.log.segments)-1, 0)] {
		if !a.has(s.fileName) {
			return s, true
		}
	}
	return s, false
}

func (a *archiver) run() {
	pause := minBackoff
	for {
		s, ok := a.take()
		if !ok {
			return
		}

		err := a.put(s)
		a.recordResult(s, err)
		if err == nil {
			pause = minBackoff
			continue
		}

		if open := a.wait(pause); !open {
			return
		}
		pause = min(2*pause, maxBackoff)
	}
}

// take returns the next segment to archive. If there is none, it marks the archiver goroutine as stopped.
func (a *archiver) take() (s segment, ok bool) {
	a.log.mu.Lock()
	defer a.log.mu.Unlock()

	// running is cleared under the same lock as the search, so that wake never relies on a goroutine that is about to
	// return.
	s, ok = a.next()
	a.running = ok
	if !ok {
		close(a.stopped)
	}
	return s, ok
}

// put uploads segment s to the archive.
func (a *archiver) put(s segment) error {
	f, err := a.log.fs.Open(s.String())
	if errors.Is(err, fs.ErrNotExist) {
		return nil // removed by another program; waiting for it would retain all later segments
	}
	if err != nil {
		return err
	}
	err = a.log.opts.Archive.Put(a.ctx, s.String(), io.NewSectionReader(f, 0, s.size))
	return errors.Join(err, f.Close())
}

// recordResult records err, the outcome of an attempt to archive s. If err is nil, it creates a marker file so that
// a later process does not upload s again. It then also deletes the segments that Trim had retained only because
// they were not yet archived.
func (a *archiver) recordResult(s segment, err error) {
	a.log.mu.Lock()
	defer a.log.mu.Unlock()
	a.err = err
	if err != nil {
		return
	}

	// The marker permits deleting the segment, so it follows the upload. It needs no sync, because losing it only
	// repeats the upload.
	a.done[s.fileName] = true
	if f, err := a.log.fs.Create(s.String() + archivedSuffix); err == nil {
		_ = f.Close()
	}
	_ = a.log.removeReleased() // on failure, Trim retries
}

// wait sleeps for the given duration. It returns false if the log is closed first.
func (a *archiver) wait(pause time.Duration) bool {
	over := make(chan struct{})
	stop := a.log.opts.AfterFunc(pause, func() { close(over) })
	select {
	case <-over:
		return true
	case <-a.retry:
		stop()
		return true
	case <-a.ctx.Done():
		stop()
		return false
	}
}

// close cancels any upload in progress and waits for the archiver goroutine to exit.
func (a *archiver) close() {
	a.cancel()
	a.work.Wait()
}

// Archived returns the number of completed segments that are not yet archived, and the error of the last upload
// attempt, if it failed. It may be called concurrently with other methods.
func (l *Log) Archived() (waiting int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segments[:max(len(l.segments)-1, 0)] {
		if !l.archive.has(s.fileName) {
			waiting++
		}
	}
	return waiting, l.archive.err
}

// waitArchived waits until all completed segments are archived. Meanwhile it retries a failed upload every second,
// by the system clock. If ctx is done first, it returns the error of the last attempt, or else that of ctx.
func (l *Log) waitArchived(ctx context.Context) error {
	a := &l.archive
	l.mu.Lock()
	running := a.running
	stopped := a.stopped
	l.mu.Unlock()
	if !running {
		return nil
	}

	// The archiver may be in the middle of a long pause. The channel is nil between retries.
	retry := a.retry
	var due <-chan time.Time
	for {
		select {
		case <-stopped:
			return nil
		case retry <- struct{}{}:
			retry = nil
			due = time.After(minBackoff)
		case <-due:
			retry = a.retry
		case <-ctx.Done():
			_, err := l.Archived()
			return cmp.Or(err, ctx.Err())
		}
	}
}

// ArchiveTo returns an archive that stores segments in the directory path, creating it if necessary.
func ArchiveTo(path string) (persist.Archive, error) {
	d, err := vfs.OS(path)
	if err != nil {
		return nil, err
	}
	return DirectoryArchive(d), nil
}

// DirectoryArchive returns an archive that stores segments in the directory d. Each file is written atomically.
// The type of d is internal to Reside, so programs call [ArchiveTo] instead.
func DirectoryArchive(d vfs.FS) persist.Archive { return directoryArchive{d} }

type directoryArchive struct{ fs vfs.FS }

func (a directoryArchive) Put(ctx context.Context, name string, content io.Reader) error {
	temp := name + tempSuffix
	if err := a.fs.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := a.fs.Create(temp)
	if err != nil {
		return err
	}

	// The log may delete its segment as soon as Put returns, so both the content and the name must be durable.
	_, err = io.Copy(f, contextReader{ctx, content})
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, a.fs.Remove(temp))
	}
	return publish(a.fs, temp, name)
}

// contextReader is a reader that fails once its context is done.
type contextReader struct {
	ctx context.Context
	io.Reader
}

func (c contextReader) Read(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.Reader.Read(b)
}
