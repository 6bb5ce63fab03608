package store

import (
	"time"

	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/persist"
)

// Durability configures the persistence of a store. The zero value uses an append log that is synced every second
// and is rewritten when it has grown. [Options] embeds it, so its fields can be set in the same literal:
//
//	s, err := store.Open(dir, store.Options{MaxMemory: 1 << 30, Sync: store.SyncAlways})
type Durability struct {
	// Sync controls when the append log is synced to disk (Redis: appendfsync). The default is SyncEverySecond.
	Sync Sync
	// NoLog disables the append log, so that a restart recovers only the last snapshot (Redis: appendonly no). It
	// rules out SyncAlways, WithSync and Backup. The default is false.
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
	// Unless they are disabled, the log is rewritten earlier if the disk is small, and a day after a change, which
	// removes deleted values from the directory. The defaults are 100 and 64 MiB.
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
	// ImportFrom names data of a stopped Redis server, as in RedisData("dump.rdb"). Open imports the data atomically if
	// the store has never been written and no Backup has restored it, and waits until a Backup has the data. Redis's
	// files are not changed. Later calls fail with fs.ErrExist unless the files are the imported ones or are gone, as
	// does a written store that has never imported. The default is no import.
	ImportFrom ImportSource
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
	Total int64  // number of keys in the snapshot, or of records in a backup; 0 if unknown
}

// managerProgress converts a progress callback, which may be nil, for the persistence manager.
func managerProgress(report func(Progress)) func(durable.Progress) {
	if report == nil {
		return nil
	}
	return func(p durable.Progress) { report(Progress(p)) }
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
