package durable

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// Options of a keeper.
type Options struct {
	Snapshots   persist.Snapshotter // nil for none
	Log         persist.Log         // nil for none
	LogOff      bool                // nothing is written to the log until it is switched on
	Policy      Policy              // when the log is synced
	Config      Config
	MaxBuffered int // bytes of records that may wait for the log, 32 MiB if 0

	// Progress is told now and then how far Open is.
	Progress func(Progress)
	// Opened is told of the last bookmark, before anything can change, in a transaction on the whole store.
	Opened func(*Manager, *engine.Tx, effect.ReplInfo)
}

// Config is what can be changed while a keeper works. The one in use is never modified.
type Config struct {
	Rules []Rule // when snapshots are taken by themselves
	// A log that has grown by so many percent since it was last rewritten, and has so
	// many bytes, is rewritten; 0 percent is never.
	GrowthPercent int
	GrowthMinSize int64
	// IgnoreSaveErrors says that a snapshot which fails, and was taken by a rule, does not refuse
	// writes until another has succeeded.
	IgnoreSaveErrors bool
}

// Rule asks for a snapshot once so many changes were made since the last one, if that is
// so long ago.
type Rule struct {
	After   time.Duration
	Changes int64
}

// Progress says how far the opening of a store is.
type Progress struct {
	Phase string // "snapshot" or "log"
	Done  int64  // keys of the snapshot, or records of the log, so far
	Total int64  // keys of the snapshot; 0 where it is not known
}

// Errors of stores that are kept.
var (
	// ErrNotDurable: a change stands, but it is not known whether it will last.
	ErrNotDurable = engine.ErrNotDurable
	// ErrDisk: writes are refused since the disk has failed.
	ErrDisk = engine.ErrDisk
	// ErrSaving: another snapshot is being taken.
	ErrSaving = errors.New("reside: a snapshot is under way")
	// ErrBackupTooNew: a snapshot is of a later point than the one asked for.
	ErrBackupTooNew = errors.New("reside: the snapshot is too late")
	// ErrNoBackend: there is no place for snapshots, or no log.
	ErrNoBackend = errors.New("reside: the store has no place to save to")
)

// Manager makes an engine last.
type Manager struct {
	Dir string // where files are kept, "" if it is in no directory; set before others use it

	eng     *engine.Engine
	snaps   persist.Snapshotter
	log     persist.Log
	journal *journal
	history atomic.Pointer[string] // changed under the whole store
	config  atomic.Pointer[Config]
	found   Found
	health  health // of snapshots
	loaded  atomic.Pointer[Loaded]

	saveSem   chan struct{} // holds a token while a snapshot is taken
	closeOnce func() error  // close, once
	ctx       context.Context
	cancel    context.CancelFunc
	work      sync.WaitGroup // in the background

	retrying        atomic.Bool // see refuseAfterPanic
	skipFinalSave   atomic.Bool // Close is not to save
	saved           atomic.Bool // a snapshot exists
	backupMu        sync.Mutex  // held by SaveBackupFile
	mu              sync.Mutex
	closed          bool
	resumeWrites    func() // lets writers go on whom Finish holds, nil for none
	timers          map[engine.Timer]struct{}
	status          status
	ruleTimer       ruleTimer
	repairScheduled bool // a repair of the failed log is scheduled
}

// Found says what Open found.
type Found struct {
	Snapshot *persist.Snapshot // nil for none
	Log      persist.Recovery
}

// Open brings back what was kept, into an engine that is empty and nobody uses yet, and
// keeps it from now on. On error the engine is to be thrown away.
func Open(ctx context.Context, e *engine.Engine, o Options) (*Manager, error) {
	m := &Manager{
		eng: e, snaps: o.Snapshots, log: o.Log, journal: newJournal(e, o.MaxBuffered),
		saveSem: make(chan struct{}, 1), timers: map[engine.Timer]struct{}{},
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.closeOnce = sync.OnceValue(m.close)
	m.setHistory("")
	m.config.Store(&o.Config)
	m.journal.policy.Store(uint32(o.Policy))
	m.journal.onFlush = m.onFlush
	m.health, m.journal.health = health{log: e.Log(), component: "snapshot"}, health{log: e.Log(), component: "log"}
	m.logUnfinished()
	began, r := time.Now(), e.Recover()
	err := m.recover(ctx, r, o.Progress)
	if err == nil && m.log != nil && !o.LogOff {
		err = m.startLog()
	}
	err = errors.Join(err, r.End(func(tx *engine.Tx) {
		if m.LogOn() {
			tx.Attach(m.journal)
		}
		if err == nil && o.Opened != nil {
			o.Opened(m, tx, r.ReplInfo())
		}
	}))
	if err != nil {
		return nil, err
	}
	m.logRecovery(time.Since(began))
	e.OnFlushAll(m.onFlushAll)
	m.checkRules()
	return m, nil
}

// startLog makes the log go on from where the engine is.
func (m *Manager) startLog() error {
	if err := m.log.Begin(m.History(), m.status.opened); err != nil {
		return err
	}
	m.journal.start(m.log, m.History(), m.status.opened)
	return nil
}

// Found says what Open found.
func (m *Manager) Found() Found { return m.found }

// Configure changes the configuration by a function on a copy of it.
func (m *Manager) Configure(change func(*Config)) {
	m.mu.Lock()
	next := *m.config.Load()
	change(&next)
	m.config.Store(&next)
	m.mu.Unlock()
	if next.IgnoreSaveErrors || len(next.Rules) == 0 {
		m.eng.SetDiskError(nil)
	}
	m.background(func(context.Context) { m.checkRules() }) // the caller may hold the store
}

// Config is the configuration in use.
func (m *Manager) Config() Config { return *m.config.Load() }

// Policy says when the log is synced.
func (m *Manager) Policy() Policy { return Policy(m.journal.policy.Load()) }

// SetPolicy changes when the log is synced.
func (m *Manager) SetPolicy(p Policy) { m.journal.policy.Store(uint32(p)) }

// WaitDurable waits until a position is on disk. Without a log it fails with ErrNoBackend.
func (m *Manager) WaitDurable(ctx context.Context, position int64) error {
	if !m.LogOn() {
		return ErrNoBackend
	}
	return m.journal.await(ctx, position, waitExplicit)
}

// AwaitDurable is WaitDurable that waits on while the log has failed, until it is well.
func (m *Manager) AwaitDurable(ctx context.Context, position int64) error {
	if !m.LogOn() {
		return ErrNoBackend
	}
	return m.journal.await(ctx, position, waitRecovery)
}

// Close ends the background work, waits for what is under way, and makes durable what the log
// has not yet, by a snapshot if the log has failed; without a log it takes a last snapshot if
// there are rules for them and something has changed. The engine takes no calls any more. Its
// journal stays attached: who has written learns there what became of that. Closing twice is
// fine.
func (m *Manager) Close() error { return m.closeOnce() }

func (m *Manager) close() error {
	m.stop()
	m.saveSem <- struct{}{} // see acquire
	m.work.Wait()
	if !m.LogOn() {
		return m.saveAtEnd()
	}
	if m.journal.failed() && m.snaps != nil {
		_ = m.save(context.Background(), fullSpeed, repairingLog) // the log knows whether it was mended
	}
	log, err := m.journal.stop()
	return errors.Join(err, log.Close())
}

// stop lets no work begin any more, and ends what is under way.
func (m *Manager) stop() {
	m.cancel()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	if m.resumeWrites != nil {
		m.resumeWrites() // they find the engine closed
		m.resumeWrites = nil
	}
	for t := range m.timers {
		t.Stop()
	}
	clear(m.timers)
	if m.ruleTimer.timer != nil {
		m.ruleTimer.timer.Stop()
	}
	m.eng.OnChange(nil)
	m.journal.disableTimers()
}

func (m *Manager) saveAtEnd() error {
	var err error
	if m.snaps != nil && !m.skipFinalSave.Load() && len(m.Config().Rules) > 0 && m.Status().Changes > 0 {
		err = m.save(context.Background(), fullSpeed, manual)
	}
	if m.log != nil {
		err = errors.Join(err, m.log.Close())
	}
	return err
}

// background runs f in a goroutine of its own, unless the keeper is closed.
func (m *Manager) background(f func(ctx context.Context)) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	m.work.Go(func() { m.runContained(f, minRepairDelay) })
	return true
}

// later runs f in a goroutine of its own once d has passed, unless the keeper is closed
// by then.
func (m *Manager) later(d time.Duration, f func(ctx context.Context)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return
	}
	var t engine.Timer
	t = m.eng.Clock().AfterFunc(d, func() {
		m.mu.Lock()
		delete(m.timers, t)
		m.mu.Unlock()
		m.background(f)
	})
	m.timers[t] = struct{}{}
}
