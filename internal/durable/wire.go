package durable

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/engine"
)

// What a server asks of a keeper, of which some is asked inside a transaction.

// Saving reports whether a snapshot is under way, whatever for.
func (m *Manager) Saving() (is bool) {
	m.withStatus(func(s *status) { is = s.inProgress })
	return is
}

// Rewriting reports whether the log is being rewritten.
func (m *Manager) Rewriting() (is bool) {
	m.withStatus(func(s *status) { is = s.inProgress && s.why == rewriting })
	return is
}

// LastSave is when the last snapshot was taken that is durable, or the keeper was opened;
// in unix milliseconds.
func (m *Manager) LastSave() (at int64) {
	m.withStatus(func(s *status) { at = s.lastSave })
	return at
}

// SaveNext takes a snapshot in the background when the one under way has ended.
func (m *Manager) SaveNext() { m.schedule(manual) }

// RewriteNext rewrites the log in the background when the snapshot under way has ended.
func (m *Manager) RewriteNext() { m.schedule(rewriting) }

func (m *Manager) schedule(why reason) {
	already := false
	m.withStatus(func(s *status) { already, s.scheduled[why] = s.scheduled[why], true })
	if already {
		return
	}
	m.background(func(ctx context.Context) {
		err := m.acquire(ctx)
		m.withStatus(func(s *status) { s.scheduled[why] = false })
		if err == nil {
			_ = m.saveAndRelease(ctx, why) // Status tells
		}
	})
}

// Scheduled reports whether a snapshot, and whether a rewriting of the log, will begin
// when the snapshot under way has ended.
func (m *Manager) Scheduled() (saving, rewritten bool) {
	m.withStatus(func(s *status) { saving, rewritten = s.scheduled[manual], s.scheduled[rewriting] })
	return saving, rewritten
}

// IsDurable reports whether a position is on disk.
func (m *Manager) IsDurable(position int64) bool { return m.journal.durable.Load() >= position }

// LastSave says whether there is a snapshot at the end.
type LastSave uint8

// Whether there is a snapshot at the end.
const (
	SaveByRules LastSave = iota // if there are rules for snapshots
	SaveLast
	SaveNever
)

// Finish makes durable what is to be kept: it saves if that is wanted, and syncs the log.
// Close takes a further snapshot only if something has changed since, as a write that was
// let in before and was late. No write is let in from now on, until Close,
// as it would be acknowledged and not kept; unless Finish fails, and force is not set.
// ErrClosed if it is too late to save. (SHUTDOWN)
func (m *Manager) Finish(ctx context.Context, last LastSave, force bool) error {
	if m.ctx.Err() != nil && last != SaveNever {
		return engine.ErrClosed
	}
	release := m.eng.PauseWrites()
	err := m.finish(ctx, last)
	if err != nil && !force {
		release()
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		release()
	} else {
		m.resumeWrites = release
	}
	return nil
}

func (m *Manager) finish(ctx context.Context, last LastSave) error {
	var err error
	if last == SaveLast || last == SaveByRules && m.snaps != nil && len(m.Config().Rules) > 0 {
		err = m.SaveWhenIdle(ctx)
	}
	m.skipFinalSave.Store(last == SaveNever)
	if m.LogOn() {
		err = errors.Join(err, m.journal.await(ctx, m.eng.Position(), waitExplicit))
	}
	return err
}

// SaveWhenIdle is Save that waits for the snapshot under way.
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

// CanSave fails if there is no place for snapshots.
func (m *Manager) CanSave() error {
	if m.snaps == nil {
		return ErrNoBackend
	}
	return nil
}

// CanLog fails if there is no place for a log and snapshots.
func (m *Manager) CanLog() error {
	if m.log == nil || m.snaps == nil {
		return ErrNoBackend
	}
	return nil
}

// SwitchLog is SetLog that does not wait, for a caller in a transaction.
func (m *Manager) SwitchLog(on bool) {
	m.background(func(ctx context.Context) { _ = m.SetLog(ctx, on) }) // Status tells
}

// String is the policy's name in Redis.
func (p Policy) String() string {
	if int(p) < len(policyNames) {
		return policyNames[p]
	}
	return fmt.Sprintf("Policy(%d)", p)
}

var policyNames = [...]string{EverySecond: "everysec", Always: "always", Never: "no"}

// ParsePolicy finds a policy by its name in Redis.
func ParsePolicy(name string) (Policy, bool) {
	for p, n := range policyNames {
		if n == name {
			return Policy(p), true
		}
	}
	return 0, false
}

// MarshalText gives the policy's name in Redis.
func (p Policy) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText takes such a name.
func (p *Policy) UnmarshalText(name []byte) error {
	found, ok := ParsePolicy(string(name))
	if !ok {
		return fmt.Errorf("reside: no such policy: %q (there are everysec, always and no)", name)
	}
	*p = found
	return nil
}
