package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/backup"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// Options configure a Manager.
type Options struct {
	Snapshots   persist.Snapshotter // nil disables snapshots
	Log         persist.Log         // nil if there is no log
	LogOff      bool                // start with the log disabled
	Policy      Policy              // when the log is synced
	Config      Config
	MaxBuffered int // bytes of records that may be buffered for the log; the default is 32 MiB

	// Dir is the store's locked directory, or nil. If InDir is set, both backends store their files there, and the
	// Manager keeps them within the free space.
	Dir           vfs.FS
	InDir         bool
	KeepSnapshots int            // number of snapshots that must remain in Dir, including the newest
	Backup        backup.Options // if it has a Bucket, InDir must be set and LogOff must not

	// Progress, if not nil, is called periodically while Open loads data.
	Progress func(Progress)
	// CheckImports, if not nil, can make Open fail before it has changed the directory or the backup. It is called for
	// a store that has been written, with the store's record of imports, and returns the record to keep.
	CheckImports func(engine.Imports) (engine.Imports, error)
	// Opened, if not nil, is called with the last persisted replication state before any write can run. Its
	// transaction locks the whole store.
	Opened func(*Manager, *engine.Tx, effect.ReplInfo)
}

// Config holds the settings that can be changed at run time. A Config is never modified while it is in use.
type Config struct {
	Rules []Rule // when to take snapshots automatically
	// The log is rewritten when it has reached both GrowthPercent percent of the size of the last snapshot and
	// GrowthMinSize bytes. A GrowthPercent of 0 disables automatic rewrites, including purges.
	GrowthPercent int
	GrowthMinSize int64
	// IgnoreSaveErrors keeps accepting writes after a snapshot has failed. By default, if there are save rules,
	// writes are rejected until a snapshot succeeds.
	IgnoreSaveErrors bool
	// NoCloseSnapshot keeps Close from taking a snapshot that only shortens the next Open.
	NoCloseSnapshot bool
}

// A Rule triggers a snapshot when at least Changes transactions have been committed and at least After has elapsed
// since the last snapshot.
type Rule struct {
	After   time.Duration
	Changes int64
}

// Progress reports how much data has been loaded. The fields are documented at store.Progress.
type Progress struct {
	Phase string
	Done  int64
	Total int64
}

// Persistence errors.
var (
	// ErrNotDurable is returned when a write has been applied in memory but may not survive a restart.
	ErrNotDurable = engine.ErrNotDurable
	// ErrDisk is returned when a write is rejected because the disk has failed.
	ErrDisk = engine.ErrDisk
	// ErrSaving is returned when another snapshot is in progress.
	ErrSaving = errors.New("reside: another snapshot is in progress; retry when it has finished")
	// ErrBackupTooNew is returned when a backup was taken after the requested point.
	ErrBackupTooNew = errors.New("reside: backup is newer than the requested recovery point; use an older backup")
	// ErrNoBackend is returned when a call needs a snapshot backend or a log that the store does not have.
	ErrNoBackend = errors.New("reside: store has no snapshot backend or append log; open it with a directory and the log enabled, or set Options.Snapshots and Options.Log")
)

// A Manager persists an engine in snapshots and an append log.
type Manager struct {
	Dir string // data directory, or "" if there is none; must be set before concurrent use
	// NoMappedTail reports that the log in Dir was opened without its memory-mapped tail. It is set like Dir.
	NoMappedTail bool

	eng     *engine.Engine
	snaps   persist.Snapshotter
	log     persist.Log
	journal *journal
	files   dataFiles
	space   *spaceMonitor          // nil unless both backends are in the directory
	history atomic.Pointer[string] // changed only with the whole store locked
	config  atomic.Pointer[Config]
	found   Found
	health  health        // of the snapshot backend
	backup  *backupSource // nil for none
	loaded  atomic.Pointer[Loaded]

	firstReplayed int64 // clock of the first record that Open has replayed

	saveSem   chan struct{} // the save lock; see tryAcquire
	closeOnce func() error  // calls close once
	ctx       context.Context
	cancel    context.CancelFunc
	work      sync.WaitGroup // background tasks

	retrying        atomic.Bool  // see refuseAfterPanic
	skipSaveUpTo    atomic.Int64 // Close takes no snapshot up to this position; 0 unless Finish had SaveNever
	saved           atomic.Bool  // a snapshot exists
	uncompressed    atomic.Bool  // see SetCompression
	finishMu        sync.Mutex   // held by Finish
	backupMu        sync.Mutex   // held by SaveBackupFile
	mu              sync.Mutex
	closed          bool
	resumeWrites    func() // resumes the writes that Finish paused, or nil
	timers          map[clocks.Timer]struct{}
	status          status
	ruleTimer       ruleTimer
	purge           purgeState
	repairScheduled bool // a repair of the failed log is scheduled
}

// Found describes the snapshot and the log that were loaded when the store was opened. The fields are documented at
// store.Recovered.
type Found struct {
	Snapshot *persist.Snapshot
	Log      persist.Recovery
}

func newManager(e *engine.Engine, o Options) *Manager {
	m := &Manager{
		eng:     e,
		snaps:   o.Snapshots,
		log:     o.Log,
		journal: newJournal(e, o.MaxBuffered),
		saveSem: make(chan struct{}, 1),
		timers:  map[clocks.Timer]struct{}{},
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.closeOnce = sync.OnceValue(m.close)
	m.setHistory("")
	m.config.Store(&o.Config)
	m.journal.policy.Store(uint32(o.Policy))
	m.journal.onFlush = m.onFlush
	m.health = health{log: e.Log(), failed: "snapshot failed", recovered: "snapshot works again"}
	m.journal.health = health{log: e.Log(), failed: "append-only log failed", recovered: "append-only log works again"}

	if dir, ok := o.Snapshots.(*snapdir.Directory); ok && o.InDir {
		m.space = newSpaceMonitor(m, dir, o.KeepSnapshots)
	}
	m.files.fs = o.Dir
	m.journal.files = &m.files
	m.journal.space = m.space
	return m
}

// Open loads the persisted data into eng, and returns a Manager that persists eng from then on. The engine must be
// empty and not yet in use. After an error it must be discarded.
func Open(ctx context.Context, eng *engine.Engine, opts Options) (*Manager, error) {
	manager := newManager(eng, opts)

	// Opening the newest snapshot deletes the unfinished ones, so they are reported first.
	manager.logUnfinished()

	began := time.Now()
	dir, err := manager.restoreIfEmpty(ctx, opts)
	if err != nil {
		return nil, err
	}
	recovery := eng.Recover()

	// User code may panic, such as the context or Progress. The caller must then be able to close the engine and to
	// unlock the directory, so the recovery must not hold the stripes, and no task may write files.
	onPanic := func() { _ = recovery.End(nil) }
	defer func() {
		if onPanic != nil {
			onPanic()
		}
	}()
	err = manager.recover(ctx, recovery, opts.Progress)
	if err == nil && dir.restored == nil { // otherwise the restorer has checked
		err = opts.checkImports(eng, manager.status.opened)
	}

	// A conflict with the backup is detected before the log begins, so that it leaves the directory as it was.
	if err == nil {
		err = manager.connectBackup(ctx, dir)
	}

	// The log begins only after a complete replay. A new segment supersedes all records after its position, so after a
	// failed replay it would hide those that were not read.
	if err == nil && manager.log != nil && !opts.LogOff {
		err = manager.startLog()
	}
	if err == nil && manager.space != nil {
		manager.space.sweep(ctx)
	}
	if err == nil {
		manager.resumePurge()
	}

	// End is needed after an error too. The journal is attached inside it, because keys begin to expire as soon as it
	// returns, and an expiration that the log missed would leave a gap.
	onPanic = nil
	endErr := recovery.End(func(tx *engine.Tx) {
		if manager.LogOn() {
			manager.attach(tx)
		} else {
			eng.SetSyncError(&errSyncWithoutLog)
		}
		if err == nil && opts.Opened != nil {
			replInfo := recovery.ReplInfo()
			if dir.restored != nil {
				replInfo = *dir.restored
			}
			opts.Opened(manager, tx, replInfo)
		}
	})
	err = errors.Join(err, endErr)
	if err != nil {
		return nil, err
	}

	onPanic = func() { _ = manager.closeFiles() }
	manager.logRecovery(time.Since(began))
	eng.OnFlushAll(manager.onFlushAll)

	// If startLog found the disk full, no flush will report that and schedule the repair.
	if err := manager.journal.failure(); err != nil {
		manager.onFlush(err)
	}

	// The journal's budget is unlimited until the first check, so early writes could use up the reserve.
	if manager.space != nil {
		_ = manager.space.await(ctx) // the check continues if ctx is done
	}
	manager.limitSegments(ctx)

	// A purge that the previous run has postponed is awaited, because this run may end as early.
	manager.purgeIfDue(ctx)
	onPanic = nil

	if manager.backup != nil {
		manager.backup.writer.Start()
	}
	manager.checkRules()
	return manager, nil
}

// startLog begins a log segment at the recovered position and starts the journal. On a full disk the journal starts
// as failed, so that the store can serve reads.
func (m *Manager) startLog() error {
	err := m.log.Begin(m.History(), m.status.opened)
	if err != nil {
		// Only a snapshot can restart a failed log.
		repairable := vfs.IsFull(err) && m.snaps != nil
		if !repairable {
			return err
		}
	}

	// start clears the journal's error, so the failure is recorded after it.
	m.journal.start(m.log, m.History(), m.status.opened)
	if err != nil {
		m.journal.mu.Lock()
		defer m.journal.mu.Unlock()
		m.journal.fail(err)
	}
	return nil
}

// Found returns a description of the snapshot and the log that Open loaded.
func (m *Manager) Found() Found { return m.found }

// Configure passes a copy of the configuration to the callback change, and then applies the modified copy.
func (m *Manager) Configure(change func(*Config)) {
	// Readers use the old Config without a lock. The lock keeps concurrent calls from losing each other's changes.
	m.mu.Lock()
	next := *m.config.Load()
	change(&next)
	m.config.Store(&next)
	m.mu.Unlock()

	// With these settings a failed snapshot no longer blocks writes. A failed log still does, through the journal's
	// Admit.
	if next.IgnoreSaveErrors || len(next.Rules) == 0 {
		m.eng.SetDiskError(nil)
	}
	m.space.request()

	// The caller may hold the store's locks, which checkRules may need to read the position.
	m.background(func(context.Context) { m.checkRules() })
}

// Config returns the current configuration.
func (m *Manager) Config() Config { return *m.config.Load() }

// Policy returns the log's sync policy.
func (m *Manager) Policy() Policy { return Policy(m.journal.policy.Load()) }

// SetPolicy sets the log's sync policy.
func (m *Manager) SetPolicy(p Policy) { m.journal.policy.Store(uint32(p)) }

// WaitDurable waits until the log has been synced up to position. It returns ErrNoBackend if the log is disabled.
func (m *Manager) WaitDurable(ctx context.Context, position int64) error {
	if !m.LogOn() {
		return ErrNoBackend
	}

	// If a file was replaced, records that were durable are gone, and await would still report success for them.
	// checkFiles reports each file only once, so the journal may have the error from an earlier check.
	filesErr := m.checkFiles()
	if err := cmp.Or(filesErr, m.journal.failure()); errors.Is(err, vfs.ErrReplaced) {
		return fmt.Errorf("%w: %w", ErrDisk, err)
	}
	return m.journal.await(ctx, position, waitExplicit)
}

// AwaitDurable is like WaitDurable, but if the log has failed it waits for the repair instead of returning an
// error.
func (m *Manager) AwaitDurable(ctx context.Context, position int64) error {
	if !m.LogOn() {
		return ErrNoBackend
	}
	return m.journal.await(ctx, position, waitRecovery)
}

// Close stops background work, waits for operations in progress, and makes all changes durable. It syncs the log
// or, if the log has failed, takes a snapshot. If the log is disabled, it takes a final snapshot when there are
// save rules and unsaved changes. It may also take one to shorten the next Open; see saveForNextOpen.
//
// The engine must already reject new calls. The journal stays attached, so that writers still waiting for it
// receive their result. Close may be called more than once.
func (m *Manager) Close() error { return m.closeOnce() }

func (m *Manager) close() error {
	// The backup may need a snapshot or the repair of the log, which closeFiles cancels.
	var backupErr error
	if m.backup != nil {
		backupErr = m.backup.writer.Close(engine.ErrClosed)
	}
	return errors.Join(m.closeFiles(), backupErr)
}

func (m *Manager) closeFiles() error {
	// Canceling comes first, so that a snapshot in progress gives up the save lock early, and tasks that wait for that
	// lock return. Otherwise work.Wait would never end.
	m.stop()
	m.saveSem <- struct{}{} // take the save lock permanently
	m.work.Wait()

	// Lost files are detected before the decision to save, because this is the last chance to replace them.
	replaced := m.checkFiles()
	if !m.LogOn() {
		return cmp.Or(m.saveAtEnd(), replaced)
	}

	// The repair below clears the journal's error, but the caller must still learn of the lost files.
	if err := m.journal.failure(); errors.Is(err, vfs.ErrReplaced) {
		replaced = err
	}

	// After an overflow or a failure, some changes exist only in memory. Suspending the log makes an overflow count as
	// a failure, so that the snapshot saves them. It cannot use m.ctx, which is canceled.
	m.journal.suspendIfOverflowed()
	if m.journal.failed() && m.snaps != nil {
		_ = m.save(context.Background(), fullSpeed, repairingLog) // journal.stop reports whether the repair succeeded
	}

	// Closing the log does not sync it, and must not overlap with a flush. stop takes care of both.
	working := !m.journal.failed() // stop resets the state, and returns no error for a full disk that has lost nothing
	log, err := m.journal.stop()
	if working && err == nil && replaced == nil {
		m.saveForNextOpen(log)
	}
	closeErr := log.Close()
	return errors.Join(cmp.Or(replaced, err), closeErr)
}

// stop cancels running background work and prevents new work from starting.
func (m *Manager) stop() {
	m.cancel()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	if m.resumeWrites != nil {
		m.resumeWrites() // the paused writers get ErrClosed
		m.resumeWrites = nil
	}

	// A timer that has already fired starts no task, because background checks closed.
	for t := range m.timers {
		t.Stop()
	}
	clear(m.timers)
	if m.ruleTimer.timer != nil {
		m.ruleTimer.timer.Stop()
	}
	m.purge.stopTimer()
	m.eng.OnChange(nil)
	m.journal.disableTimers()
}

func (m *Manager) saveAtEnd() error {
	var err error
	lost := false
	m.withStatus(func(s *status) { lost = s.lost })

	// If the last snapshot's file is lost, even unchanged data exists only in memory.
	if m.HasSaveRules() && !m.skipsFinalSave() && (lost || m.Status().Changes > 0) {
		err = m.save(context.Background(), fullSpeed, manual)
	}
	if m.log != nil {
		err = errors.Join(err, m.log.Close())
	}
	return err
}

// background runs f in a new goroutine unless m is closed, and reports whether it did.
func (m *Manager) background(f func(ctx context.Context)) bool {
	// The task is added under the lock that guards closed, so that none can start after close has waited for them.
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	m.work.Go(func() { m.runContained(f, minRepairDelay) })
	return true
}

// later runs f in a new goroutine after the delay d, unless m is closed by then.
func (m *Manager) later(d time.Duration, f func(ctx context.Context)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return
	}

	// The callback takes m.mu before it reads t, so it cannot overtake the assignment and the insertion.
	var t clocks.Timer
	t = m.eng.Clock().AfterFunc(d, func() {
		m.mu.Lock()
		delete(m.timers, t)
		m.mu.Unlock()
		m.background(f)
	})
	m.timers[t] = struct{}{}
}
