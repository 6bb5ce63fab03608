package durable

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// ruleTimer is what the rules wait for.
type ruleTimer struct {
	timer engine.Timer // nil for none
	last  int64        // the position when the keeper looked last
}

// What paces the rules.
const (
	ruleCheckInterval = time.Second     // while changes go on and are too few for a rule
	retryAfter        = 5 * time.Second // when a snapshot has failed

	never = time.Duration(1<<63 - 1)
)

// checkRules takes a snapshot if a rule asks for one. If not, it sees to it that the keeper
// looks again when the time of a rule has come, after a change, or while changes go on:
// a store that rests has a timer at most.
func (m *Manager) checkRules() {
	rules := m.Config().Rules
	if m.snaps == nil || len(rules) == 0 {
		return
	}
	position := m.eng.Position()
	var due, moved bool
	var next time.Duration
	m.withStatus(func(s *status) {
		due, next = s.due(rules, position, m.eng.Now())
		moved = position != m.ruleTimer.last
		m.ruleTimer.last = position
	})
	if due {
		if m.startSave(byRule) == nil {
			return // and looks when it has ended
		}
		next = ruleCheckInterval
	}
	if moved {
		next = min(next, ruleCheckInterval)
	} else {
		m.eng.OnChange(m.checkRules)
	}
	m.scheduleCheck(next)
}

// scheduleCheck makes the keeper look after d, and not when it was going to.
func (m *Manager) scheduleCheck(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ruleTimer.timer != nil {
		m.ruleTimer.timer.Stop()
		m.ruleTimer.timer = nil
	}
	if d == never || m.closed {
		return
	}
	m.ruleTimer.timer = m.eng.Clock().AfterFunc(d, func() {
		m.background(func(context.Context) { m.checkRules() })
	})
}

// onFlush hears what became of records on their way to the log.
func (m *Manager) onFlush(err error) {
	if err != nil {
		m.eng.SetDiskError(fmt.Errorf("%w: %w", engine.ErrDisk, err))
		m.scheduleRepair()
		return
	}
	config := m.config.Load()
	if config.GrowthPercent == 0 {
		return
	}
	size := m.logSize()
	if size < config.GrowthMinSize {
		return
	}
	grown := false
	m.withStatus(func(s *status) {
		now := m.eng.Now()
		s.observeClock(now)
		grown = size >= s.base/100*int64(config.GrowthPercent) && now >= s.failed+retryAfter.Milliseconds()
	})
	if grown {
		_ = m.startSave(rewriting) // unless a snapshot is under way
	}
}

// What paces the mending of a log.
const (
	minRepairDelay = 100 * time.Millisecond
	maxRepairDelay = 10 * time.Second
)

// scheduleRepair sees to it that a log that has failed is mended.
func (m *Manager) scheduleRepair() {
	already := false
	m.withStatus(func(*status) { already, m.repairScheduled = m.repairScheduled, true })
	if m.snaps != nil && !already {
		m.repairAfter(minRepairDelay)
	}
}

// repairAfter takes a snapshot, from which a log that has failed can go on, after d; and
// again, later and later, until that succeeds.
func (m *Manager) repairAfter(d time.Duration) {
	m.later(d, func(ctx context.Context) {
		if m.journal.failed() && m.tryAcquire() == nil {
			_ = m.saveAndRelease(ctx, repairingLog)
		}
		if m.journal.failed() {
			m.repairAfter(min(2*d, maxRepairDelay))
			return
		}
		m.withStatus(func(*status) { m.repairScheduled = false })
		if m.clearLogError(); m.journal.failed() { // again, while nobody else would look after it
			m.scheduleRepair()
		}
	})
}

// clearLogError ends the refusal of writes for what the log has met.
func (m *Manager) clearLogError() {
	if err := m.eng.DiskError(); err != nil && !errors.Is(err, engine.ErrSnapshotFailed) {
		m.eng.SetDiskError(nil)
	}
}
