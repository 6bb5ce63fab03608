package durable

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/persist"
)

// A change may delete or overwrite a value that the log or the snapshot still holds. A purge is the rewrite that
// removes such values when the oldest change is a day old, however small the log is.

const (
	purgeAge = 24 * time.Hour
	// purgeDelay is how long a purge waits if it is overdue at Open, or has failed.
	purgeDelay = time.Hour

	// postponedName is the name of an empty file, which says that a run has postponed an overdue purge.
	postponedName = "POSTPONED"
)

// A PurgeSchedule decides when a directory is purged. Its times are in Unix milliseconds. The zero value has no
// pending purge. It is not safe for concurrent use.
type PurgeSchedule struct {
	pending bool
	at      int64
}

// Resume schedules the first purge of a directory that has just been opened, and whose oldest change has the given
// time. An overdue purge is postponed, so that an operator can still undo a mistake, unless an earlier run has
// postponed it too. Resume records that in dir, which nothing else may be changing. If dir is nil, it always
// postpones.
func (p *PurgeSchedule) Resume(dir vfs.FS, oldest, now int64) {
	p.pending = true

	// A time far in the future says nothing about the age, and waiting for it could take years.
	if age := purgeAge.Milliseconds(); now-age < oldest && oldest < now+age {
		p.at = oldest + age
		ClearPostponed(dir)
		return
	}

	p.at = now + purgeDelay.Milliseconds()
	switch {
	case dir == nil:
	case hasFile(dir, postponedName):
		p.at = now
	default:
		// If the file cannot be stored, a snapshot would most likely fail too. The next run tries again.
		if f, err := dir.Create(postponedName); err == nil {
			_ = f.Close()
			_ = dir.Sync()
		}
	}
}

// Changed schedules a purge for a change at the time now, unless one is pending.
func (p *PurgeSchedule) Changed(now int64) {
	// The second condition holds only if the clock was set back.
	if latest := now + purgeAge.Milliseconds(); !p.pending || p.at > latest {
		p.pending = true
		p.at = latest
	}
}

// Start reports whether a purge is due. If so, it schedules a retry, which Done cancels.
func (p *PurgeSchedule) Start(now int64) bool {
	if !p.pending || now < p.at {
		return false
	}
	p.at = now + purgeDelay.Milliseconds()
	return true
}

// Done records that the directory has been purged.
func (p *PurgeSchedule) Done() { p.pending = false }

// ClearPostponed removes the record that Resume has left in dir, if any. dir may be nil.
func ClearPostponed(dir vfs.FS) { removeLeftover(dir, postponedName) }

// removeLeftover removes a file that rarely exists, and that the next Open removes if this fails. dir may be nil.
func removeLeftover(dir vfs.FS, name string) {
	if dir != nil && hasFile(dir, name) {
		_ = dir.Remove(name)
	}
}

func hasFile(dir vfs.FS, name string) bool {
	names, _ := dir.List()
	return slices.Contains(names, name)
}

// purgeState is the state of a Manager's purges. It is guarded by Manager.mu.
type purgeState struct {
	PurgeSchedule
	timer    clocks.Timer // nil if no check is scheduled
	leftover bool         // the last snapshot has not deleted all files that it replaced
	running  atomic.Bool  // a purge holds the save lock, or is about to
}

func (p *purgeState) stopTimer() {
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
}

// purges reports whether purges are enabled. A store without a log and save rules takes snapshots only on request.
func (m *Manager) purges() bool {
	return m.snaps != nil && m.Config().GrowthPercent != 0 && (m.LogOn() || m.HasSaveRules())
}

// resumePurge schedules a purge for the changes of earlier runs. It is called by Open before any task runs.
func (m *Manager) resumePurge() {
	dir := m.files.fs

	// A full sync replaces no data before its backup is complete, so an incomplete backup is never the only copy.
	removeLeftover(dir, backupTemp)

	oldest, changed := m.oldestChange()
	switch {
	case !changed:
		ClearPostponed(dir)
	case m.purges():
		m.purge.Resume(dir, oldest, m.eng.Now())
	default:
		// A tool that opens the store without rewrites must not use up the delay of the program's next run.
		m.purge.Resume(nil, oldest, m.eng.Now())
	}
}

// oldestChange returns the time of the oldest change that may have left an old value in the files that Open has found.
func (m *Manager) oldestChange() (clock int64, ok bool) {
	// The records before a snapshot that Close has taken count too, although Open has not replayed them.
	if log, isFiles := m.log.(*wal.Log); isFiles {
		if clock, ok := log.Oldest(); ok {
			return clock, true
		}
	}
	if m.found.Log.Records > 0 {
		return m.firstReplayed, true
	}
	if m.found.Snapshot != nil && m.hasSurplusSnapshots() {
		return m.found.Snapshot.Clock, true
	}
	return 0, false
}

// hasSurplusSnapshots reports whether the directory has more snapshots than it must retain.
func (m *Manager) hasSurplusSnapshots() bool {
	if m.space == nil {
		return false
	}
	names, _ := m.files.fs.List()
	snapshots := slices.DeleteFunc(names, func(name string) bool { return !isSnapshot(name) })
	return len(snapshots) > max(m.space.keep, 1)
}

// schedulePurge sets the timer for the next purge. If the store has no changes, it waits for one instead.
func (m *Manager) schedulePurge() {
	p := &m.purge
	var scheduled bool
	m.withStatus(func(*status) { scheduled = p.timer != nil })
	if scheduled || !m.purges() {
		return
	}

	// In this order, a concurrent change either is included in the position or causes another call.
	m.eng.OnChange(m.checkRules)
	position := m.eng.Position()

	m.mu.Lock()
	defer m.mu.Unlock()
	needed := p.pending || p.leftover || position > m.status.position
	if !needed || m.closed || p.timer != nil {
		return
	}
	now := m.eng.Now()
	p.Changed(now)

	// A timer does not count the time for which the machine is suspended, so the clock is read again every hour.
	wait := min(milliseconds(p.at-now), time.Hour)
	p.timer = m.eng.Clock().AfterFunc(wait, func() { m.background(m.purgeIfDue) })
}

// purgeIfDue rewrites the log if a purge is due, and schedules the next check.
func (m *Manager) purgeIfDue(ctx context.Context) {
	p := &m.purge
	enabled := m.purges()
	var due bool
	m.withStatus(func(*status) {
		p.stopTimer()
		due = enabled && p.Start(m.eng.Now())
	})

	if due {
		// The flag is set before the lock is taken, so that Save never returns ErrSaving because of this rewrite. If
		// another snapshot has the lock, that one does the work.
		p.running.Store(true)
		defer p.running.Store(false)
		if err := m.tryAcquire(); err == nil {
			_ = m.saveAndRelease(ctx, rewriting) // Status reports the error
		}
	}
	m.schedulePurge()
}

// discardLog deletes the files of a log that was disabled before the newest snapshot began.
func (m *Manager) discardLog() error {
	log, ok := m.log.(*wal.Log)
	if !ok {
		return nil
	}

	// The last sync may still be using the log.
	err := m.journal.withLog(func(persist.Log) error { return log.Discard() })
	if err != nil {
		m.eng.Log().Emit("trim", slog.LevelWarn, "cannot delete the disabled append-only log", "error", err)
	}
	return err
}
