package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/changefeed"
	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/internal/vfs/dirview"
	"github.com/residedb/reside/persist"
)

// Durability configures the persistence of a store. The zero value uses an append log that is synced every second
// and is rewritten when it has grown.
type Durability struct {
	// Sync controls when the append log is synced to disk (Redis: appendfsync). The default is SyncEverySecond.
	Sync Sync
	// NoLog disables the append log, so that a restart recovers only the last snapshot (Redis: appendonly no). The
	// default is false.
	NoLog bool
	// NoMappedTail makes SyncEverySecond pass each write to the operating system with a system call instead of
	// through a memory-mapped file. That is slower, and equally durable. Set it on network file systems and on disks
	// that may stall; see the README of package persist. On Linux it is implied for NFS, SMB and CephFS. The default is
	// false.
	NoMappedTail bool
	// Save lists the rules that trigger automatic snapshots (Redis: save). An empty, non-nil list disables them.
	// The default is DefaultSave() if the log is disabled, and no rules otherwise.
	Save []SaveRule
	// IgnoreSaveErrors allows writes to continue after an automatic snapshot has failed. Otherwise writes are
	// rejected until a snapshot succeeds (Redis: stop-writes-on-bgsave-error no). The default is false.
	IgnoreSaveErrors bool
	// GrowthPercent and GrowthBytes control automatic log rewrites. The log is rewritten when its size is at least
	// GrowthBytes, and at least GrowthPercent percent of the size of the snapshot that it continues. A negative
	// GrowthPercent disables automatic rewrites (Redis: auto-aof-rewrite-percentage, auto-aof-rewrite-min-size).
	// Unless they are disabled, the log is rewritten earlier if the disk is small. The defaults are 100 and 64 MiB.
	GrowthPercent int
	GrowthBytes   int64
	// NoCloseSnapshot keeps Store.Close from taking a snapshot that shortens the next Open. So does a negative
	// GrowthPercent. The default is false.
	NoCloseSnapshot bool
	// KeepSnapshots is the number of snapshots that a rewrite retains in the directory. The default is 1.
	KeepSnapshots int
	// Repair allows opening a store whose log is corrupt, by discarding the records from the corruption onward. The
	// affected files are preserved under other names, and Store.Recovered reports the loss. The default is false.
	Repair bool
	// LockTimeout is how long Open waits for a directory that another store has open, as during a restart in which
	// the old process is still closing it. An empty directory waits as long for another store to close its Backup. It
	// is measured by the system clock, and must not be negative. The default is 0, which makes Open fail at once.
	LockTimeout time.Duration
	// Progress is called periodically while the store is being opened. The default is nil.
	Progress func(Progress)
	// Backup copies the store continuously to a bucket, and makes Open restore an empty directory from it. The default
	// is no backup.
	Backup Backup
	// Snapshots and Log are custom storage backends, such as a blob store, that replace the files in a directory.
	// See OpenBackend and package persist. The default is files.
	Snapshots persist.Snapshotter
	Log       persist.Log
}

// Sync is a policy for syncing the append log to disk.
type Sync uint8

// String returns Redis's name of the policy, such as "everysec".
func (s Sync) String() string { return durable.Policy(s).String() }

// MarshalText implements [encoding.TextMarshaler]. It returns the same name as String.
func (s Sync) MarshalText() ([]byte, error) { return durable.Policy(s).MarshalText() }

// UnmarshalText implements [encoding.TextUnmarshaler], for flag.TextVar and configuration files. It accepts the names
// that String returns.
func (s *Sync) UnmarshalText(name []byte) error { return (*durable.Policy)(s).UnmarshalText(name) }

// The sync policies.
const (
	// SyncEverySecond loses no acknowledged write when the process is killed. When the machine fails, it loses at
	// most the last second of transactions, and never part of a transaction.
	SyncEverySecond Sync = Sync(durable.EverySecond)
	// SyncAlways loses no acknowledged write. No result that reveals a write, not even that of a read, is returned
	// before the write is on disk.
	SyncAlways Sync = Sync(durable.Always)
	// SyncNever leaves syncing to the operating system, which receives each write within milliseconds.
	SyncNever Sync = Sync(durable.Never)
)

// A SaveRule triggers a snapshot when both of its conditions hold.
type SaveRule struct {
	After   time.Duration // at least this much time has passed since the last snapshot
	Changes int64         // at least this many transactions have changed the store since then
}

// managerRules converts save rules for the persistence manager.
func managerRules(rules []SaveRule) []durable.Rule {
	var converted []durable.Rule
	for _, r := range rules {
		converted = append(converted, durable.Rule(r))
	}
	return converted
}

// DefaultSave returns Redis's default save rules, "3600 1 300 100 60 10000".
func DefaultSave() []SaveRule {
	return []SaveRule{{After: time.Hour, Changes: 1}, {After: 5 * time.Minute, Changes: 100}, {After: time.Minute, Changes: 10000}}
}

// Progress describes the progress of opening a store or of [Store.ImportAOF].
type Progress struct {
	Phase string // "snapshot" or "log"; for ImportAOF, "snapshot" or "commands"
	Done  int64  // snapshot keys, log records or bytes of commands read so far
	Total int64  // number of keys in the snapshot; 0 if unknown
}

// managerProgress converts a progress callback, which may be nil, for the persistence manager.
func managerProgress(report func(Progress)) func(durable.Progress) {
	if report == nil {
		return nil
	}
	return func(p durable.Progress) { report(Progress(p)) }
}

// Recovered describes the data that was loaded when a store was opened.
type Recovered struct {
	Snapshot *persist.Snapshot // metadata of the newest snapshot; nil if there was none
	Log      persist.Recovery  // the log records replayed after it, and any truncation or repair
}

// Open opens the persistent store in dir, creating the directory if necessary. It loads the newest snapshot and
// replays the append log after it. O(size of the files).
//
// If the log ends in the middle of a transaction, as it may after a power failure, Open truncates it there, and
// Store.Recovered reports that. Other corruption is returned as a *persist.CorruptionError with the file and
// offset, unless Durability.Repair is set. Only one store at a time can use a directory; for another, Open returns
// persist.ErrLocked, after waiting for Durability.LockTimeout. [OpenReadOnly] needs no lock. On a full disk Open
// succeeds, and writes fail with ErrDisk until there is room. With Durability.Backup, Open first restores a directory
// that has no data; see [Backup].
//
// The name dir is a plain path. If no such directory exists and the name looks like something else, such as ":memory:",
// a URL or "~/data", Open creates nothing and returns an error that matches fs.ErrInvalid. The same applies if dir or
// one of its parents is a file. For a store in memory, use [New].
func Open(dir string, o Options) (*Store, error) { return OpenContext(context.Background(), dir, o) }

// OpenContext is like Open, but gives up when ctx is done, also while it waits for the directory's lock.
func OpenContext(ctx context.Context, dir string, o Options) (*Store, error) {
	if o.Durability.LockTimeout < 0 {
		return nil, fmt.Errorf("%w: Durability.LockTimeout is negative", ErrOptions)
	}
	if err := o.Durability.checkBackup(); err != nil {
		return nil, err
	}
	dir, err := resolveDir(dir)
	if err != nil {
		return nil, err
	}
	if b, ok := o.Durability.Backup.To.(interface{ Root() string }); ok && b.Root() == dir {
		return nil, fmt.Errorf("%w: Durability.Backup.To is the store's own directory", ErrOptions)
	}
	fs, err := vfs.OS(dir)
	if err != nil {
		return nil, fmt.Errorf("reside: cannot create the store's directory %q: %w", dir, err)
	}
	s, err := openIn(ctx, fs, o)
	switch {
	case errors.As(err, new(*durable.CloseSnapshotError)), errors.As(err, new(*durable.RestoreError)): // own remedies
		return nil, fmt.Errorf("reside: cannot open the store in %q: %w", dir, err)
	case errors.Is(err, persist.ErrCorrupt):
		return nil, fmt.Errorf("reside: cannot open the store in %q: %w; restore a backup, or repair a corrupt log "+
			"with Durability.Repair or \"reside fix\"", dir, err)
	case errors.Is(err, persist.ErrLocked) && o.Durability.LockTimeout > 0:
		return nil, fmt.Errorf("reside: cannot open the store in %q: %w; waited %v, so stop that one or raise "+
			"Durability.LockTimeout", dir, err, o.Durability.LockTimeout)
	case errors.Is(err, persist.ErrLocked):
		return nil, fmt.Errorf("reside: cannot open the store in %q: %w; stop that one, wait for it with "+
			"Durability.LockTimeout, read a copy with OpenReadOnly, or see store/DEPLOYMENT.md for ways to share data "+
			"between processes", dir, err)
	case errors.Is(err, os.ErrPermission):
		return nil, fmt.Errorf("reside: cannot open the store in %q: %w; the process's user must be able to write "+
			"the directory and read its files", dir, err)
	case err != nil:
		return nil, fmt.Errorf("reside: cannot open the store in %q: %w", dir, err)
	}
	s.persistence.manager.Dir = dir
	s.persistence.manager.NoMappedTail = o.Durability.NoMappedTail
	return s, nil
}

// resolveDir returns the absolute path of dir, or the reason why dir cannot be the directory of a store.
func resolveDir(dir string) (string, error) {
	if dir == "" {
		return "", fmt.Errorf(`reside: cannot open the store: the directory name is empty; use "." for the working directory: %w`, os.ErrInvalid)
	}
	remedies := vfs.Remedies{
		Memory: "use store.New for a store in memory",
		Server: "use package store/remote to connect to it",
	}
	if err := vfs.CheckDirPath(dir, remedies); err != nil {
		return "", fmt.Errorf("reside: cannot open the store: %w", err)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", fmt.Errorf("reside: cannot open the store: %w", err)
	}
	if err := rejectForeignDir(dir); err != nil {
		return "", fmt.Errorf("reside: cannot open the store in %q: %w", dir, err)
	}
	return dir, nil
}

// rejectForeignDir returns an error if dir holds data that a store would not see, so that it would start empty there.
func rejectForeignDir(dir string) error {
	if dirview.IsBucket(dir) {
		return errors.New("the directory holds a continuous backup; to restore it, open an empty directory with " +
			"Durability.Backup.To, or use OpenBackup")
	}
	return vfs.RejectNodeDir(dir)
}

// OpenBackend opens a store that is persisted in the custom backends Durability.Snapshots and Durability.Log
// instead of in files. It returns ErrOptions if both are nil. It ignores the options for files: KeepSnapshots,
// LockTimeout, NoMappedTail and Repair.
func OpenBackend(ctx context.Context, o Options) (*Store, error) {
	if o.Durability.Snapshots == nil && o.Durability.Log == nil {
		return nil, ErrOptions
	}
	if err := o.Durability.checkBackup(); err != nil {
		return nil, err
	}
	s, err := open(ctx, newEngine(o), o, o.Durability.managerOptions(), nil)
	if err != nil {
		return nil, fmt.Errorf("reside: cannot open the store: %w", err)
	}
	return s, nil
}

// openIn locks the directory fs and opens the store in it. Tests call it through go:linkname.
func openIn(ctx context.Context, fs vfs.FS, opts Options) (*Store, error) {
	lock, err := lockDir(ctx, fs, opts.Durability.LockTimeout)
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
	s, err := open(ctx, newEngine(opts), opts, backends, lock)
	if err != nil {
		return nil, errors.Join(err, d.Log.Close(), lock.Close())
	}
	return s, nil
}

// open loads the data of the backends into e and returns the store. The store closes lock, which
// may be nil, when it is closed.
func open(ctx context.Context, e *engine.Engine, o Options, backends durable.Options, lock io.Closer) (*Store, error) {
	k, err := durable.Open(ctx, e, backends)
	if err == nil && !o.Follower {
		if err = changefeed.EnsureLocalHistory(ctx, e, k); vfs.IsFull(err) {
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
	e.Log().Flush()
	return newStore(e, newPersistence(k, lock), o.Backlog), nil
}

// managerOptions converts d to the options of the persistence manager and fills in the defaults.
func (d *Durability) managerOptions() durable.Options {
	o := durable.Options{
		Snapshots: d.Snapshots,
		Log:       d.Log,
		LogOff:    d.NoLog || d.Log == nil,
		Policy:    durable.Policy(d.Sync),
		Progress:  managerProgress(d.Progress),
		Opened:    repl.Resume,
		Config: durable.Config{
			Rules:            managerRules(d.Save),
			GrowthPercent:    d.GrowthPercent,
			GrowthMinSize:    d.GrowthBytes,
			IgnoreSaveErrors: d.IgnoreSaveErrors,
			NoCloseSnapshot:  d.NoCloseSnapshot,
		},
	}
	if d.Save == nil && o.LogOff {
		o.Config.Rules = managerRules(DefaultSave())
	}
	if o.Config.GrowthPercent == 0 {
		o.Config.GrowthPercent = 100
	}
	o.Config.GrowthPercent = max(o.Config.GrowthPercent, 0)
	if o.Config.GrowthMinSize == 0 {
		o.Config.GrowthMinSize = 64 << 20
	}
	return o
}

// persistence holds the persistence manager of a store.
type persistence struct {
	manager *durable.Manager
	close   func() error // closes the manager and the directory lock; idempotent
}

// newPersistence returns a persistence whose close function closes k and then the directory lock, which may be nil.
func newPersistence(k *durable.Manager, lock io.Closer) *persistence {
	return &persistence{k, sync.OnceValue(func() error {
		err := k.Close()
		if lock != nil {
			err = errors.Join(err, lock.Close())
		}
		return err
	})}
}

func newEngine(o Options) *engine.Engine {
	e := engine.New(engine.Options{
		Stripes:     o.stripes,
		Databases:   o.Databases,
		Clock:       engine.AdaptClock(o.Clock),
		Seed:        o.Seed,
		Repeatable:  o.Seed != 0,
		Replica:     o.Follower,
		ExactExpiry: true,
		Log:         o.log(),
	})
	e.Configure(func(c *engine.Config) {
		c.MaxMemory = o.MaxMemory
		c.Policy = engine.Policy(o.Eviction)
		c.ScriptMemory = o.MaxScriptMemory
		if o.MaxTableHistory > 0 {
			c.MaxHistory = o.MaxTableHistory
		}
		c.NoEvict = slices.Clone(o.NoEvict)
	})
	return e
}
