package durable

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/engine"
)

// syncKey is the key of a context whose writes wait for the disk.
type syncKey struct{}

// WithSync marks ctx: a write with it returns when it is durable, whatever the policy.
func WithSync(ctx context.Context) context.Context { return context.WithValue(ctx, syncKey{}, true) }

// AwaitCommit waits until a mark is durable, or with the operating system, as the policy or the
// context wants.
func (j *journal) AwaitCommit(ctx context.Context, m engine.CommitPoint) error {
	if j.durable.Load() >= m.Position {
		return nil
	}
	mode := waitPolicy
	switch policy := Policy(j.policy.Load()); {
	case m.Wrote && ctx.Value(syncKey{}) != nil:
		mode = waitExplicit
	case policy == Never:
		return j.checkLogged(m)
	case policy == EverySecond:
		if mode = waitOS; j.handedOff.Load() >= m.Position {
			return nil
		}
	}
	err := j.await(ctx, m.Position, mode)
	if err == nil && mode == waitOS && m.Wrote {
		err = j.awaitOverdueSync(ctx)
	}
	switch {
	case err == nil && mode == waitOS:
		return j.checkLogged(m)
	case err == nil || err == errFuture: // of a content that another has replaced
		return nil
	case m.Wrote:
		return fmt.Errorf("%w: %w", engine.ErrNotDurable, err)
	}
	return ctx.Err() // when the log has failed reads go on
}

// awaitOverdueSync waits until no sync is late. Who had to wait for the log was admitted long ago,
// and would be acknowledged with those that a power cut may take.
func (j *journal) awaitOverdueSync(ctx context.Context) error {
	for j.blocked.Load() {
		j.mu.Lock()
		if j.overdue == 0 {
			j.mu.Unlock()
			return nil
		}
		change := j.changed()
		j.mu.Unlock()
		if err := waitClosed(ctx, change); err != nil {
			return err
		}
	}
	return nil
}

// MustWait reports whether Settle, or Admit for the zero Mark, may have to wait.
func (j *journal) MustWait(m engine.CommitPoint) bool {
	switch {
	case m.Position == 0:
		return j.blocked.Load()
	case j.durable.Load() >= m.Position:
		return false
	}
	p := Policy(j.policy.Load())
	return p == Always || p == EverySecond && j.handedOff.Load() < m.Position
}

// checkLogged fails if a change that nobody waits for came too late for the log.
func (j *journal) checkLogged(m engine.CommitPoint) error {
	if !m.Wrote || !j.blocked.Load() {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if (j.state == broken || j.state == repairing) && m.Position > j.written.Load() {
		return fmt.Errorf("%w: %w", engine.ErrNotDurable, j.err)
	}
	return nil
}

// errFuture is of a position that no record has.
var errFuture = errors.New("durable: no record has that position yet")

// waitMode is why somebody waits for the disk.
type waitMode uint8

const (
	waitOS waitMode = iota // not for the disk, but until the operating system has it
	waitPolicy
	waitExplicit // for this position
	waitRecovery // the same, also while the log has failed
)

// reached reports whether a position is where somebody waits for it to be.
func (j *journal) reached(position int64, mode waitMode) bool {
	if mode == waitOS {
		return j.handedOff.Load() >= position
	}
	return j.durable.Load() >= position
}

// await waits until a position is durable. It fails if the log has, but for who waits
// steadily, or if ctx ends, or if there is no record of that position. While the log is
// being opened only those wait who have asked for it; once it is off nobody does. Who waits
// for the system alone does so only while the log is well.
func (j *journal) await(ctx context.Context, position int64, mode waitMode) error {
	for !j.reached(position, mode) {
		j.mu.Lock()
		switch {
		case j.reached(position, mode): // since the first look
			j.mu.Unlock()
			return nil
		case j.state == opening && mode == waitPolicy, j.state != running && mode == waitOS:
			j.mu.Unlock()
			return nil
		case j.state == off:
			defer j.mu.Unlock()
			return j.err
		case position > j.seq:
			j.mu.Unlock()
			return errFuture
		case j.state != running && j.state != opening && !j.rebasing && mode != waitRecovery:
			defer j.mu.Unlock()
			return j.err
		case j.state == running && !j.busy:
			j.acquireLocked()
			j.mu.Unlock()
			j.flush(mode != waitOS)
			continue
		}
		change := j.changed()
		if j.state == running {
			change = j.released()
		}
		j.mu.Unlock()
		if err := waitClosed(ctx, change); err != nil {
			return err
		}
	}
	return nil
}
