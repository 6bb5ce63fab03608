package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/filetype"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs/dirview"
	"github.com/residedb/reside/internal/persist/wal"
)

// OpenReadOnly returns a point-in-time copy, in memory, of the persistent store in dir. It takes no lock and creates or
// changes no file, so it works while another process has the store open, and without write permission. It holds no file
// open after it returns. O(size of the files).
//
// The copy has whole transactions only, and includes every write that was acknowledged before the call. There are two
// exceptions: with SyncNever it may lack the last milliseconds, and with NoLog it has only the last snapshot. It
// never receives later writes; call OpenReadOnly again to see them.
//
// The copy is a follower without a primary. Reads hide keys and fields once their TTL has elapsed, but nothing deletes
// them, so Len still counts those keys and Position does not change. Backup, Export and Replicate work. Writes,
// Update, Restore, Import, Promote and replication into the copy fail with an error that matches ErrReadOnly.
//
// The Options of the store's writer may be passed as they are. Those that govern writes, such as the memory limit and
// Durability, hold trivially, because the copy accepts none. It never repairs a log or restores a backup: it fails
// instead. It returns ErrOptions if o has custom backends.
//
// If dir does not exist, or has neither a snapshot nor a log, the error matches fs.ErrNotExist. Corruption and invalid
// names are reported as by [Open].
func OpenReadOnly(ctx context.Context, dir string, o Options) (*Store, error) {
	if o.Snapshots != nil || o.Log != nil {
		return nil, fmt.Errorf("%w: OpenReadOnly reads only files, not Options.Snapshots or Options.Log", ErrOptions)
	}
	if err := o.check(); err != nil {
		return nil, err
	}
	dir, err := resolveDir(dir)
	if err != nil {
		return nil, err
	}

	// A follower neither expires nor evicts keys, so the data stays that of the directory.
	o.Follower = true
	o.MaxMemory = 0
	for attempt := 1; ; attempt++ {
		s, retry, err := loadCopy(ctx, dir, o)
		if err == nil {
			return s, nil
		}
		if !retry || attempt == maxCopyAttempts {
			return nil, fmt.Errorf("reside: cannot open the store in %q read-only: %w", dir, err)
		}
	}
}

// maxCopyAttempts limits how often OpenReadOnly reads a directory, because the files of a running store keep changing
// even if one of them is corrupt.
const maxCopyAttempts = 3

// loadCopy makes one attempt to load the store in dir into a frozen store. After an error, retry reports whether a
// concurrent writer may have caused it.
//
// The view keeps the files readable when a log rewrite deletes them. It cannot protect against a writer that starts
// meanwhile, which truncates a torn segment and recreates the log tail under the same name.
func loadCopy(ctx context.Context, dir string, o Options) (s *Store, retry bool, err error) {
	files, err := dirview.Open(ctx, dir)
	if err != nil {
		return nil, errors.Is(err, fs.ErrNotExist), err
	}
	defer files.Close()
	if len(files.Names(dirview.Snapshots, dirview.Segments)) == 0 {
		return nil, false, fmt.Errorf("the directory has no snapshot and no log: %w", fs.ErrNotExist)
	}

	e := newEngine(o)
	log := wal.Open(files.Dir(), wal.Options{})
	origin, recovered, err := durable.Load(ctx, e, durable.Options{
		Snapshots: snapdir.New(files.Dir(), snapdir.Options{}),
		Log:       log,
		Progress:  managerProgress(o.Progress),
	})
	if err == nil && e.IsNew() && len(filetype.RedisFiles(dir)) > 0 {
		err = fmt.Errorf("the store has never been written, and has not imported Redis's files beside it: %w", fs.ErrNotExist)
	}
	if err = errors.Join(err, log.Close()); err != nil {
		e.Close()
		e.Log().Close()
		return nil, !errors.Is(err, ErrDB) && files.Changed(dir), err
	}

	e.Freeze()
	s = newStore(e, o.Backlog)
	s.origin = &origin
	s.recovered = (*Recovered)(&recovered)
	return s, false, nil
}
