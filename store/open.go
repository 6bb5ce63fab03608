package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/internal/repl/changefeed"
	"github.com/residedb/reside/persist"
)

// Open opens the persistent store in dir, creating the directory if necessary. It loads the newest snapshot and
// replays the append log after it. O(size of the files).
//
// If the log ends in the middle of a transaction, as it may after a power failure, Open truncates it there, and
// Store.Recovered reports that. Other corruption is returned as a *persist.CorruptionError with the file and
// offset, unless Options.Repair is set. Only one store at a time can use a directory; for another, Open returns
// persist.ErrLocked, after waiting for Options.LockTimeout. [OpenReadOnly] needs no lock. On a full disk Open
// succeeds, and writes fail with ErrDisk until there is room. With Options.Backup, Open first restores a directory
// that has no data; see [Backup].
//
// Open does not create a store beside an RDB file or an AOF of Redis, unless Options.ImportFrom is set. The error
// matches fs.ErrExist.
//
// The name dir is a plain path. If no such directory exists and the name looks like something else, such as ":memory:",
// a URL or "~/data", Open creates nothing and returns an error that matches fs.ErrInvalid. The same applies if dir or
// one of its parents is a file. For a store in memory, use [New].
func Open(dir string, o Options) (*Store, error) { return OpenContext(context.Background(), dir, o) }

// OpenContext is like Open, but gives up when ctx is done, also while it waits for the directory's lock.
func OpenContext(ctx context.Context, dir string, o Options) (*Store, error) {
	if fs := bridge.OptionsOf(&o).FS; fs != nil {
		return openIn(ctx, fs, o)
	}
	if err := o.checkForDir(); err != nil {
		return nil, err
	}
	dir, err := resolveDir(dir)
	if err != nil {
		return nil, err
	}
	if b, ok := o.Backup.To.(interface{ Root() string }); ok && b.Root() == dir {
		return nil, fmt.Errorf("%w: Options.Backup.To is the store's own directory", ErrOptions)
	}
	if err := checkBeforeCreate(dir, &o); err != nil {
		return nil, fmt.Errorf("reside: cannot open the store in %q: %w", dir, err)
	}
	fs, err := vfs.OS(dir)
	if err != nil {
		return nil, fmt.Errorf("reside: cannot create the store's directory %q: %w", dir, err)
	}
	if src := o.ImportFrom; src.isSet() {
		bridge.OptionsOf(&o).CheckImports = func(imports engine.Imports) (engine.Imports, error) {
			imports, err := src.importer.checkImported(ctx, imports, dir, src.pathIn(dir))
			return imports, src.explain(err)
		}
	}
	s, err := openIn(ctx, fs, o)
	if err != nil {
		return nil, fmt.Errorf("reside: cannot open the store in %q: %w", dir, withRemedy(err, o.LockTimeout))
	}
	s.manager().Dir = dir
	s.manager().NoMappedTail = o.NoMappedTail
	err = closeOnPanic(func() { _ = s.Close() }, func() error { return s.takeOverRedisFiles(ctx, dir, &o) })
	if err != nil {
		return nil, fmt.Errorf("reside: cannot open the store in %q: %w", dir, errors.Join(err, s.Close()))
	}
	return s, nil
}

// withRemedy adds the remedy, if one is known, to an error from opening a directory.
func withRemedy(err error, lockTimeout time.Duration) error {
	switch {
	case errors.As(err, new(*durable.CloseSnapshotError)), errors.As(err, new(*durable.RestoreError)),
		errors.Is(err, ErrBackupConflict):
		return err // these have their own remedies
	case errors.Is(err, persist.ErrCorrupt):
		return fmt.Errorf(`%w; restore a backup, or repair a corrupt log with Options.Repair or "reside fix"`, err)
	case errors.Is(err, persist.ErrLocked) && lockTimeout > 0:
		return fmt.Errorf("%w; waited %v, so stop that one or raise Options.LockTimeout", err, lockTimeout)
	case errors.Is(err, persist.ErrLocked):
		return fmt.Errorf("%w; stop that one, wait for it with Options.LockTimeout, read a copy with OpenReadOnly, "+
			"or share the directory with resp.Open", err)
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("%w; the process's user must be able to write the directory and read its files", err)
	}
	return err
}

// OpenBackend opens a store that is persisted in the custom backends Options.Snapshots and Options.Log
// instead of in files. It returns ErrOptions if both are nil, or if an option for files is set, such as KeepSnapshots.
func OpenBackend(ctx context.Context, o Options) (*Store, error) {
	if err := o.checkForBackend(); err != nil {
		return nil, err
	}
	s, err := open(ctx, newEngine(o), o, o.managerOptions(), nil)
	if err != nil {
		return nil, fmt.Errorf("reside: cannot open the store: %w", err)
	}
	return s, nil
}

// openIn locks the directory fs and opens the store in it.
func openIn(ctx context.Context, fs vfs.FS, opts Options) (*Store, error) {
	lock, err := lockFor(ctx, fs, &opts)
	if err != nil {
		return nil, err
	}
	d := &opts.Durability
	inDir := d.Snapshots == nil && d.Log == nil
	if d.Snapshots == nil {
		d.Snapshots = snapdir.New(fs, snapdir.Options{Keep: d.KeepSnapshots})
	}
	if d.Log == nil {
		d.Log = wal.Open(fs, wal.Options{Repair: d.Repair, NoMappedTail: d.NoMappedTail})
	}
	backends := d.managerOptions()
	backends.Dir = fs
	backends.InDir = inDir
	backends.Backup = d.backupOptions()
	backends.KeepSnapshots = d.KeepSnapshots
	backends.CheckImports = bridge.OptionsOf(&opts).CheckImports

	e := newEngine(opts)
	closeFiles := func() error { return errors.Join(d.Log.Close(), lock.Close()) }
	closeAll := func() {
		e.Close()
		e.Log().Close()
		_ = closeFiles()
	}
	var s *Store
	err = closeOnPanic(closeAll, func() (err error) {
		s, err = open(ctx, e, opts, backends, lock)
		return err
	})
	if err != nil {
		return nil, errors.Join(err, closeFiles())
	}
	return s, nil
}

// closeOnPanic calls step, and closeAll too if step panics. Opening a store runs user code, such as the context and
// Options.Progress, and a caller that recovers has no store through which to unlock the directory.
func closeOnPanic(closeAll func(), step func() error) error {
	returned := false
	defer func() {
		if !returned {
			closeAll()
		}
	}()
	err := step()
	returned = true
	return err
}

// open loads the data of the backends into e and returns the store. The store closes lock, which
// may be nil, when it is closed.
func open(ctx context.Context, e *engine.Engine, o Options, backends durable.Options, lock io.Closer) (*Store, error) {
	k, err := durable.Open(ctx, e, backends)
	if err == nil {
		if err = checkWhole(e, &o); err != nil {
			err = errors.Join(err, k.Close())
		}
	}
	if err == nil && !o.Follower {
		err = closeOnPanic(func() { _ = k.Close() }, func() error { return changefeed.EnsureLocalHistory(ctx, e, k) })
		if vfs.IsFull(err) {
			err = nil // the next snapshot persists the new history, and no write is logged before it
		} else if err != nil {
			err = errors.Join(err, k.Close())
		}
	}
	if err != nil {
		e.Close()
		e.Log().Close()
		return nil, err
	}
	if o.Follower {
		e.ExpectFirstSync()
	}
	e.Log().Flush()
	s := newStore(e, o.Backlog)
	bridge.SetPersistence(s, k, lock)
	return s, nil
}

// checkWhole returns an error if a database of e is half copied. A server and a follower only log that, because they must
// be running to receive the rest.
func checkWhole(e *engine.Engine, o *Options) error {
	hash := engine.StringKey(protected.UnfinishedCopy).Hash
	for db := range e.Databases() {
		var isMarked bool
		err := e.Peek(db, hash, func(*engine.Entry) { isMarked = true })
		if err != nil || !isMarked {
			continue
		}
		if !o.Follower && !bridge.OptionsOf(o).AllowUnfinishedCopy {
			return fmt.Errorf(`database %d is the destination of a remote.Copy that has not finished; copy again to a new `+
				`directory, or, to use the incomplete data, run "reside serve" on it and delete the key %s`,
				db, protected.UnfinishedCopy)
		}
		e.Log().Emit("unfinished copy", slog.LevelWarn, "the database is the destination of an unfinished remote.Copy",
			"db", db, "remedy", "run it again with Replace")
	}
	return nil
}
