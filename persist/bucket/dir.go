package bucket

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/persist/backup"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/internal/objectname"
)

const (
	tempFolder    = ".tmp"         // holds incomplete objects; no folder of objects can have this name
	tempLifetime  = 24 * time.Hour // a temporary file that has not been written for this long is abandoned
	sweepInterval = time.Hour      // between searches for abandoned files
	copyBytes     = 256 << 10      // bytes copied between checks of the context
	listBatch     = 1024           // directory entries read between checks of the context
)

// Dir returns a bucket that stores each object as a file below the directory path, which is usually on another disk
// or a network file system. Dir does not access the directory; the methods report an invalid path.
//
// The directory must exist, so that a mistyped path or an unmounted volume is not taken for an empty backup. Use a
// subdirectory of the volume, because the mount point itself also exists while the volume is not mounted.
//
// Open and List need only read permission. Create needs a file system with hard links, which FAT, exFAT and some SMB
// shares lack. It writes to the subdirectory .tmp first, and removes the files that a killed process has left there
// once they are a day old. A context cannot interrupt a system call, such as one that waits for an NFS server.
func Dir(path string) persist.Bucket {
	root, err := filepath.Abs(path) // the working directory may change later
	return &dir{path: path, root: root, absErr: err, link: os.Link}
}

type dir struct {
	path      string // as passed to Dir
	root      string // absolute
	absErr    error  // why root is unknown
	link      func(from, to string) error
	lastSweep atomic.Pointer[time.Time]
}

// Root returns the absolute path of the directory, so that a store can refuse to back up into its own.
func (d *dir) Root() string { return d.root }

func (d *dir) Create(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	if err := d.check(ctx, "create", name, objectname.Check); err != nil {
		return err
	}
	if size < 0 {
		return d.failure("create", name, fmt.Errorf("%w: negative size", fs.ErrInvalid))
	}
	d.sweep()
	created, err := d.create(ctx, name, content, size)
	if err != nil {
		return d.failure("create", name, err)
	}
	if !created {
		return &dirError{d.describe("create", name), fs.ErrExist}
	}
	return nil
}

// create durably stores an object. It returns false and no error if the name exists.
func (d *dir) create(ctx context.Context, name string, content io.ReaderAt, size int64) (created bool, err error) {
	folderName, _, _ := strings.Cut(name, "/")
	folder, err := vfs.Subdir(d.root, folderName)
	if err != nil {
		return false, err
	}
	temps, err := vfs.Subdir(d.root, tempFolder)
	if err != nil {
		return false, err
	}
	temp := rand.Text()
	f, err := temps.Create(temp)
	if err != nil {
		return false, err
	}
	err = fill(ctx, f, content, size)
	err = errors.Join(err, f.Close())
	if err == nil {
		created, err = d.publish(temp, name)
	}
	_ = temps.Remove(temp) // sweep tries again
	if err != nil {
		return false, err
	}

	// An existing object is synced too, because the caller may take it for the result of an earlier call that failed
	// here. Likewise, the call that created the folder may not have synced the root.
	if err := folder.Sync(); err != nil {
		return false, err
	}
	return created, vfs.SyncDir(d.root)
}

// fill writes the first size bytes of content to f, and syncs it.
func fill(ctx context.Context, f vfs.File, content io.ReaderAt, size int64) error {
	w := vfs.EarlySync{File: f}
	r := contextReader{ctx, io.NewSectionReader(content, 0, size)}
	n, err := io.CopyBuffer(&w, r, make([]byte, min(size, copyBytes)+1)) // the buffer must not be empty
	if err := errors.Join(err, w.Wait()); err != nil {
		return err
	}
	if n < size {
		return io.ErrUnexpectedEOF
	}
	return f.Sync()
}

// publish gives a temporary file the name of an object. It returns false and no error if the name exists. A rename
// would replace the existing object.
func (d *dir) publish(temp, name string) (created bool, err error) {
	err = vfs.Retry(func() error { return d.link(filepath.Join(d.root, tempFolder, temp), d.file(name)) })
	switch {
	case errors.Is(err, fs.ErrExist):
		return false, nil
	case lacksLinks(err):
		return false, &dirError{"the file system does not support hard links; use a directory on another one", err}
	}
	return err == nil, err
}

// lacksLinks reports whether err is the error of a file system without hard links.
func lacksLinks(err error) bool {
	const invalidFunction = syscall.Errno(1) // ERROR_INVALID_FUNCTION
	if runtime.GOOS == "windows" && errors.Is(err, invalidFunction) {
		return true
	}
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EPERM)
}

// sweep removes abandoned temporary files, at most once in sweepInterval. It ignores errors, which only waste space.
func (d *dir) sweep() {
	now := time.Now()
	if last := d.lastSweep.Load(); last != nil && now.Sub(*last) < sweepInterval {
		return
	}
	d.lastSweep.Store(&now)

	temps := filepath.Join(d.root, tempFolder)
	entries, _ := os.ReadDir(temps)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && now.Sub(info.ModTime()) > tempLifetime {
			_ = os.Remove(filepath.Join(temps, entry.Name()))
		}
	}
}

func (d *dir) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := d.check(ctx, "open", name, objectname.Check); err != nil {
		return nil, err
	}
	var f *os.File
	err := vfs.Retry(func() (err error) {
		f, err = os.Open(d.file(name))
		return err
	})
	if d.isAbsent(err) {
		return nil, &dirError{d.describe("open", name), fs.ErrNotExist}
	}
	if err != nil {
		return nil, d.failure("open", name, err)
	}
	return struct {
		io.Reader
		io.Seeker
		io.Closer
	}{contextReader{ctx, f}, f, f}, nil
}

func (d *dir) List(ctx context.Context, prefix, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		if err := d.check(ctx, "list", prefix, objectname.CheckPrefix); err != nil {
			yield("", err)
			return
		}
		names, err := d.list(ctx, prefix, after)
		if err != nil {
			yield("", d.failure("list", prefix, err))
			return
		}
		for _, name := range names {
			if err := ctx.Err(); err != nil {
				yield("", d.failure("list", prefix, err))
				return
			}
			if !yield(name, nil) {
				return
			}
		}
	}
}

// list returns the results of List. It reads the folder in batches, so that its memory use depends only on the result.
func (d *dir) list(ctx context.Context, prefix, after string) ([]string, error) {
	f, err := os.Open(d.file(prefix))
	if d.isAbsent(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // nothing was written

	var names []string
	for ctx.Err() == nil {
		entries, err := f.ReadDir(listBatch)
		if errors.Is(err, io.EOF) {
			slices.Sort(names)
			return names, nil
		}
		if err != nil {
			return nil, err
		}
		backup.ReportProgress(ctx) // no name can be yielded before all have been read and sorted
		for _, entry := range entries {
			if prefix+entry.Name() > after && !entry.IsDir() && objectname.IsPart(entry.Name()) {
				names = append(names, prefix+entry.Name())
			}
		}
	}
	return nil, ctx.Err()
}

func (d *dir) Delete(ctx context.Context, name string) error {
	if err := d.check(ctx, "delete", name, objectname.Check); err != nil {
		return err
	}
	err := vfs.Retry(func() error { return os.Remove(d.file(name)) })
	if err != nil && !d.isAbsent(err) {
		return d.failure("delete", name, err)
	}
	return nil
}

// file returns the path of an object or a folder.
func (d *dir) file(name string) string { return filepath.Join(d.root, name) }

// isAbsent reports whether err means that a file is missing although the root still exists.
func (d *dir) isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) && d.checkRoot() == nil
}

// check returns an error if the operation op on name must not begin.
func (d *dir) check(ctx context.Context, op, name string, checkName func(string) error) error {
	// This is first because other errors contain the path, which may be a URL with a password.
	if err := d.checkRoot(); err != nil {
		return err
	}
	if err := errors.Join(checkName(name), ctx.Err()); err != nil {
		return d.failure(op, name, err)
	}
	return nil
}

// checkRoot returns an error unless the root is an existing directory.
func (d *dir) checkRoot() error {
	info, err := os.Stat(d.root)
	if err == nil && info.IsDir() && d.path != "" {
		return nil
	}
	if d.path == "" {
		return asynclog.Errorf("bucket: the directory name is empty")
	}
	if mistake := vfs.CheckDirPath(d.path, vfs.Remedies{}); mistake != nil {
		return asynclog.Errorf("bucket: %v", mistake) // not wrapped, because it may match fs.ErrExist
	}
	switch {
	case d.absErr != nil:
		return asynclog.Errorf("bucket: directory %q: %v", d.path, d.absErr)
	case errors.Is(err, fs.ErrNotExist):
		return asynclog.Errorf("bucket: directory %q does not exist; create it, or mount its volume", d.root)
	case err != nil:
		return &dirError{fmt.Sprintf("bucket: directory %q", d.root), err}
	}
	return asynclog.Errorf("bucket: %q is not a directory", d.root)
}

func (d *dir) describe(op, name string) string {
	return fmt.Sprintf("bucket: %s %q in %q", op, name, d.root)
}

// failure returns the error of an operation that could not determine whether its object exists. It matches neither
// fs.ErrExist nor fs.ErrNotExist, even if err does for another file.
func (d *dir) failure(op, name string, err error) error {
	if errors.Is(err, fs.ErrExist) || errors.Is(err, fs.ErrNotExist) {
		err = opaqueError{err}
	}
	return &dirError{d.describe(op, name), err}
}

// A dirError adds text that is safe to log to an error.
type dirError struct {
	text string
	err  error
}

func (e *dirError) Error() string  { return e.text + ": " + e.err.Error() }
func (e *dirError) Public() string { return e.text }
func (e *dirError) Unwrap() error  { return e.err }

// An opaqueError has the text of an error, but does not match it.
type opaqueError struct{ err error }

func (e opaqueError) Error() string  { return e.err.Error() }
func (e opaqueError) Public() string { return asynclog.Cause(e.err) }

// A contextReader fails once its context is done.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (r contextReader) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.r.Read(b)
}
