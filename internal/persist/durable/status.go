package durable

import (
	"cmp"
	"context"
	"time"

	"github.com/residedb/reside/internal/persist/backup"
)

// Status describes the state of a store's persistence. The fields are documented at store.PersistenceStatus.
type Status struct {
	History  string
	Position int64
	LastSave int64
	Changes  int64

	Saving    bool
	Rewriting bool
	Begun     time.Duration
	Keys      int64
	Total     int64

	Save, Rewrite Outcome

	LogOn   bool
	LogSize int64
	LogBase int64
	LogErr  error
	Waiting int
	Written int64
	Durable int64

	Backup backup.Status
}

// Outcome summarizes the results of snapshots or of log rewrites.
type Outcome struct {
	Count int64         // number of successes
	Err   error         // error of the last attempt, or nil
	Took  time.Duration // duration of the last attempt, or -1 ms if there was none
}

// Status returns the current state of persistence. O(stripes).
func (m *Manager) Status() Status {
	// After Close, another store may own the directory and delete these files.
	if m.ctx.Err() == nil {
		_ = m.checkFiles() // the result includes the error
	}
	return m.describe(m.eng.Position())
}

// StatusAt returns the current state of persistence, for a caller that already knows the engine's position. That
// caller may hold locks, so the files are checked in the background.
func (m *Manager) StatusAt(position int64) Status {
	if m.files.fs != nil {
		if due := elapsed(&m.files.checked, m.eng.Now(), fileCheckInterval); due {
			m.background(func(context.Context) { _ = m.checkFiles() })
		}
	}
	return m.describe(position)
}

// LastSnapshot returns the error of the last snapshot, and reports whether that was for a log rewrite. Either kind of
// snapshot does the work of the other, so it supersedes an earlier failure that Status still reports.
func (m *Manager) LastSnapshot() (isRewrite bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.status.rewroteLast {
		return true, m.status.rewrite.Err
	}
	return false, m.status.save.Err
}

// hasUnsavedRecords reports whether the journal has received a record since the last snapshot.
func (m *Manager) hasUnsavedRecords() (has bool) {
	m.journal.mu.Lock()
	last := m.journal.seq
	m.journal.mu.Unlock()
	m.withStatus(func(s *status) { has = last != s.position })
	return has
}

func (m *Manager) describe(position int64) Status {
	s := Status{History: m.History(), Position: position}
	m.journal.describe(&s)
	if s.LogOn {
		s.LogSize = m.logSize()
	}
	if m.backup != nil {
		s.Backup = m.backup.writer.Status()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.status.describe(&s, m.eng.Now())
	return s
}

// describe fills in the log fields of s.
func (j *journal) describe(s *Status) {
	j.mu.Lock()
	defer j.mu.Unlock()
	s.LogOn = j.state != off

	// An overflow only delays writers until the next snapshot, so it is not reported as a failure.
	if s.LogOn && !j.meter.overflowed {
		s.LogErr = cmp.Or(j.err, j.fullError())
	}
	s.Waiting = j.buffer.size
	s.Written = j.written.Load()
	s.Durable = j.durable.Load()
}

// status holds the snapshot statistics of a Manager. It is guarded by Manager.mu.
type status struct {
	opened    int64 // position at Open
	position  int64 // position of the last durable snapshot
	lastSave  int64 // time of that snapshot, in Unix ms
	since     int64 // start time for save rules, in Unix ms: lastSave, unless the clock was set back
	failed    int64 // time at which the last snapshot failed, in Unix ms; 0 if it succeeded
	lastClock int64 // last clock reading, in Unix ms
	base      int64 // size of the last snapshot in bytes
	recorded  int64 // the journal's meter at that snapshot; negative if Open has replayed records after it
	lost      bool  // that snapshot's file is gone
	rejecting bool  // writes are rejected until a snapshot succeeds, so no further change can meet a rule

	scheduled [numReasons]bool

	inProgress bool
	why        reason
	began      int64 // Unix ms

	save, rewrite Outcome
	rewroteLast   bool // rewrite is newer than save

	counts counts // progress of the current or last snapshot
}

func (s *status) init(snapshot, position, now int64) {
	s.opened = position
	s.position = snapshot
	s.lastSave = now
	s.since = now
	s.lastClock = now
	s.save.Took = -time.Millisecond
	s.rewrite.Took = -time.Millisecond
}

func (s *status) describe(to *Status, now int64) {
	to.LastSave = s.lastSave
	to.Changes = to.Position - s.position
	to.Saving = s.inProgress
	to.Rewriting = s.inProgress && s.why == rewriting
	if s.inProgress {
		to.Begun = milliseconds(now - s.began)
	}
	to.Keys = s.counts.keys.Load()
	to.Total = s.counts.total.Load()
	to.Save = s.save
	to.Rewrite = s.rewrite
	to.LogBase = s.base
}

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// begin records the start of a snapshot.
func (s *status) begin(why reason, now int64) {
	s.inProgress = true
	s.why = why
	s.began = now
	s.counts.keys.Store(0)
	s.counts.total.Store(0)
	s.counts.bytes.Store(0)
}

// end records the result of the snapshot taken at position.
func (s *status) end(position, now int64, err error) {
	s.inProgress = false
	s.observeClock(now)

	outcome := &s.save
	s.rewroteLast = s.why == rewriting
	if s.rewroteLast {
		outcome = &s.rewrite
	}
	outcome.Err = err
	outcome.Took = milliseconds(now - s.began)
	if err != nil {
		// The position stays as it is, so that the save rules and Close still see the changes as unsaved.
		s.failed = now
		return
	}

	outcome.Count++
	s.failed = 0
	s.lost = false
	s.position = position
	s.lastSave = now
	s.since = now
	s.base = s.counts.bytes.Load()
}

// observeClock records a clock reading. If the clock was set back, it moves the start times of the save rules and
// of the retry delay back too. Otherwise they would stall until the clock caught up.
func (s *status) observeClock(now int64) {
	if back := now - s.lastClock; back < 0 {
		s.since += back
		if s.failed != 0 {
			s.failed += back
		}
	}
	s.lastClock = now
}

// due reports whether a save rule requires a snapshot now. If not, it also returns how long it will be until one
// does, assuming no further changes, or until a failed snapshot may be retried.
func (s *status) due(rules []Rule, position, now int64) (due bool, wait time.Duration) {
	s.observeClock(now)

	// The delay comes first, because the reason for the failed snapshot still holds and would start the next at once.
	if s.failed != 0 && now < s.failed+retryAfter.Milliseconds() {
		return false, milliseconds(s.failed + retryAfter.Milliseconds() - now)
	}

	wait = never
	if s.lost || s.rejecting {
		wait = 0
	}
	for _, r := range rules {
		if position-s.position >= r.Changes {
			wait = min(wait, r.After-milliseconds(now-s.since))
		}
	}
	return wait <= 0, wait
}
