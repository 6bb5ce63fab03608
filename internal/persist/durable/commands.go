package durable

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/residedb/reside/internal/engine"
)

// This file contains the Manager methods behind the server's persistence commands. Some are called inside a
// transaction.

// Saving reports whether a snapshot is in progress, for any reason.
func (m *Manager) Saving() (saving bool) {
	m.withStatus(func(s *status) { saving = s.inProgress })
	return saving
}

// Rewriting reports whether the log is being rewritten.
func (m *Manager) Rewriting() (running bool) {
	m.withStatus(func(s *status) { running = s.inProgress && s.why == rewriting })
	return running
}

// LastSave returns the time of the last successful snapshot, or of Open if there was none, in Unix milliseconds.
func (m *Manager) LastSave() (at int64) {
	m.withStatus(func(s *status) { at = s.lastSave })
	return at
}

// SaveNext schedules a background snapshot to start when the current one has finished.
func (m *Manager) SaveNext() { m.schedule(manual) }

// RewriteNext schedules a background log rewrite to start when the current snapshot has finished.
func (m *Manager) RewriteNext() { m.schedule(rewriting) }

func (m *Manager) schedule(why reason) {
	already := false
	m.withStatus(func(s *status) {
		already = s.scheduled[why]
		s.scheduled[why] = true
	})
	if already {
		return
	}

	m.background(func(ctx context.Context) {
		err := m.acquire(ctx)

		// The flag is cleared before the snapshot begins. A request that arrives during the snapshot may follow
		// changes that it lacks, and so needs another one.
		m.withStatus(func(s *status) { s.scheduled[why] = false })
		if err == nil {
			_ = m.saveAndRelease(ctx, why) // Status reports the error
		}
	})
}

// Scheduled reports whether a background snapshot (saving) and a log rewrite (rewritten) are scheduled to start
// when the current snapshot has finished.
func (m *Manager) Scheduled() (saving, rewritten bool) {
	m.withStatus(func(s *status) {
		saving = s.scheduled[manual]
		rewritten = s.scheduled[rewriting]
	})
	return saving, rewritten
}

// IsDurable reports whether the log has been synced up to position.
func (m *Manager) IsDurable(position int64) bool { return m.journal.durable.Load() >= position }

// LastSave specifies whether Finish takes a final snapshot.
type LastSave uint8

// Values of LastSave.
const (
	SaveByRules LastSave = iota // save if save rules are configured
	SaveLast
	SaveNever
)

// Finish prepares for shutdown, as SHUTDOWN does. It pauses writes, takes a snapshot if saveMode requires one, and
// syncs the log. If m is already closing and so can no longer save, Finish returns ErrClosed, unless saveMode is
// SaveNever.
//
// If the snapshot or the sync fails and force is false, Finish resumes writes and returns the error. If force is
// true, it ignores that failure. When Finish returns nil, writes stay paused until Resume or Close, because a
// later write would be acknowledged but not persisted. Close takes another snapshot only if a write that was admitted
// before the pause commits after Finish. Further calls during the pause do nothing and return nil.
func (m *Manager) Finish(ctx context.Context, saveMode LastSave, force bool) error {
	if m.ctx.Err() != nil && saveMode != SaveNever {
		return engine.ErrClosed
	}

	m.finishMu.Lock()
	defer m.finishMu.Unlock()

	// A second PauseWrites would block until Close, because the first pause is still in effect.
	if m.finished() {
		return nil
	}

	// Writes are paused first. Otherwise they could be acknowledged after the final snapshot and sync.
	release, _ := m.eng.PauseWrites(context.Background()) // the context is never done
	err := m.finish(ctx, saveMode)
	if err != nil && !force {
		release()
		return err
	}

	// Close resumes the writers through resumeWrites. If it has passed that point, the pause must end here.
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		release()
	} else {
		m.resumeWrites = release
	}
	return nil
}

// Resume ends the pause of Finish, for a program that continues to use the store. If the store changes after that, Close
// saves it as usual, even if Finish was called with SaveNever.
func (m *Manager) Resume() {
	position := m.eng.Position()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.resumeWrites == nil {
		return
	}
	if m.skipSaveUpTo.Load() == math.MaxInt64 {
		m.skipSaveUpTo.Store(position)
	}
	m.resumeWrites()
	m.resumeWrites = nil
}

// skipsFinalSave reports whether Close must not take a snapshot.
func (m *Manager) skipsFinalSave() bool {
	limit := m.skipSaveUpTo.Load()
	return limit > 0 && m.eng.Position() <= limit
}

// finished reports whether a call of Finish has succeeded and still pauses writes.
func (m *Manager) finished() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.resumeWrites != nil
}

// HasSaveRules reports whether the store has a snapshot backend and at least one save rule.
func (m *Manager) HasSaveRules() bool { return m.snaps != nil && len(m.Config().Rules) > 0 }

func (m *Manager) finish(ctx context.Context, last LastSave) error {
	var err error
	byRules := last == SaveByRules && m.HasSaveRules()
	if last == SaveLast || byRules {
		err = m.SaveWhenIdle(ctx)
	}
	m.skipSaveUpTo.Store(0)
	if last == SaveNever {
		m.skipSaveUpTo.Store(math.MaxInt64)
	}

	// The log is synced even if the snapshot has failed, because a forced shutdown then depends on it.
	if m.LogOn() {
		syncErr := m.journal.await(ctx, m.eng.Position(), waitExplicit)
		err = errors.Join(err, syncErr)
	}
	return err
}

// SaveWhenIdle is like Save, but waits for a snapshot in progress instead of returning ErrSaving.
func (m *Manager) SaveWhenIdle(ctx context.Context) error {
	if m.snaps == nil {
		return ErrNoBackend
	}
	if err := m.acquire(ctx); err != nil {
		return err
	}
	defer m.release()
	return m.saveForeground(ctx)
}

// CanSave returns ErrNoBackend if the store has no snapshot backend.
func (m *Manager) CanSave() error {
	if m.snaps == nil {
		return ErrNoBackend
	}
	return nil
}

// CanLog returns ErrNoBackend unless the store has both a log and a snapshot backend.
func (m *Manager) CanLog() error {
	if m.log == nil || m.snaps == nil {
		return ErrNoBackend
	}
	return nil
}

// SwitchLog enables or disables the log in the background. Unlike SetLog, it may be called inside a transaction.
func (m *Manager) SwitchLog(on bool) {
	m.background(func(ctx context.Context) { _ = m.SetLog(ctx, on) }) // Status reports the error
}

// String returns the policy's name as a value of Redis's appendfsync setting.
func (p Policy) String() string {
	if int(p) < len(policyNames) {
		return policyNames[p]
	}
	return fmt.Sprintf("Policy(%d)", p)
}

var policyNames = [...]string{EverySecond: "everysec", Always: "always", Never: "no"}

// ParsePolicy returns the policy for a value of Redis's appendfsync setting, and reports whether name is valid.
func ParsePolicy(name string) (Policy, bool) {
	for p, n := range policyNames {
		if n == name {
			return Policy(p), true
		}
	}
	return 0, false
}

// MarshalText encodes the policy as "everysec", "always" or "no".
func (p Policy) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText parses "everysec", "always" or "no".
func (p *Policy) UnmarshalText(name []byte) error {
	found, ok := ParsePolicy(string(name))
	if !ok {
		return fmt.Errorf("reside: unknown sync policy %q: use everysec, always or no", name)
	}
	*p = found
	return nil
}
