package durable

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/engine"
)

// ruleTimer holds the scheduling state of the save rules.
type ruleTimer struct {
	timer clocks.Timer // nil if no check is scheduled
	last  int64        // position at the last check
}

// Timing of the save rules.
const (
	ruleCheckInterval = time.Second     // while the store is changing but no rule is met
	retryAfter        = 5 * time.Second // after a failed snapshot

	never = time.Duration(1<<63 - 1)
)

// checkRules starts a snapshot if a save rule requires one. Otherwise it schedules the next check: when a rule's
// interval elapses, after the next change, or in a second if the store is changing. An idle store is never polled.
// checkRules also schedules the next purge.
func (m *Manager) checkRules() {
	m.schedulePurge()

	rules := m.Config().Rules
	if m.snaps == nil || len(rules) == 0 {
		return
	}

	// Position may lock stripes, and transactions take m.mu while they hold stripes. Calling it inside withStatus
	// could deadlock.
	position := m.eng.Position()
	var due, moved bool
	var next time.Duration
	m.withStatus(func(s *status) {
		err := m.eng.DiskError()
		s.rejecting = errors.Is(err, engine.ErrSnapshotFailed) && !errors.Is(err, asynclog.ErrInternal) // see retryIn
		due, next = s.due(rules, position, m.eng.Now())
		moved = position != m.ruleTimer.last
		m.ruleTimer.last = position
	})

	if due {
		if err := m.startSave(byRule); err == nil {
			return // save checks the rules again when it is done
		}
		next = ruleCheckInterval
	}

	// A store that is changing is polled, because OnChange would run this check after nearly every write.
	poll := min(next, ruleCheckInterval)
	if moved {
		m.scheduleCheck(poll)
		return
	}

	// The timer is set before OnChange, or it could replace the timer of the check that OnChange starts.
	m.scheduleCheck(next)
	m.eng.OnChange(m.checkRules)

	// A write since the position was read came too early for OnChange, and might otherwise never be saved.
	if m.eng.Position() != position {
		m.scheduleCheck(poll)
	}
}

// scheduleCheck schedules checkRules to run after d, replacing any check that was scheduled earlier.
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

// onFlush handles the result of a log flush. After a failure it rejects writes and schedules a repair. Otherwise it
// starts a log rewrite if the log has grown enough.
func (m *Manager) onFlush(err error) {
	if err != nil {
		m.eng.SetDiskError(fmt.Errorf("%w: %w", engine.ErrDisk, err))
		m.scheduleRepair()
		m.space.request()
		return
	}

	m.space.onFlush()

	// The files are normally checked at each sync, which this policy does not make.
	if m.Policy() == Never {
		if due := elapsed(&m.files.checked, m.eng.Now(), fileCheckInterval); due {
			if err := m.checkFiles(); err != nil {
				return
			}
		}
	}

	config := m.config.Load()
	if config.GrowthPercent == 0 {
		return
	}
	size := m.logSize()
	if size < config.GrowthMinSize {
		return
	}

	// A failed rewrite leaves the log as large as it was. Without the delay, each flush would start another one.
	grown := false
	m.withStatus(func(s *status) {
		now := m.eng.Now()
		s.observeClock(now)
		grown = size >= s.base/100*int64(config.GrowthPercent) && now >= s.failed+retryAfter.Milliseconds()
	})
	if grown {
		// The rewrite runs in the background, because the caller may be a writer that is waiting to reply.
		_ = m.startSave(rewriting) // fails if a snapshot is in progress
	}
}

// failLog makes the log fail with err, as if a flush had returned it.
func (m *Manager) failLog(err error) {
	j := m.journal
	j.mu.Lock()

	// While the log is repairing or opening, the snapshot in progress decides its state, and needs the buffered
	// records that fail would drop.
	fails := j.state == running || j.state == broken
	if fails {
		j.fail(err)
		j.broadcast()
	}
	j.mu.Unlock()

	// onFlush takes the Manager's lock, which must not be taken under j.mu.
	if fails {
		m.onFlush(err)
	}
}

// Bounds of the backoff between attempts to repair the log.
const (
	minRepairDelay = 100 * time.Millisecond
	maxRepairDelay = 10 * time.Second
)

// scheduleRepair schedules the repair of a failed log, unless one is already scheduled.
func (m *Manager) scheduleRepair() {
	already := false
	m.withStatus(func(*status) {
		already = m.repairScheduled
		m.repairScheduled = true
	})
	if m.snaps != nil && !already {
		m.repairAfter(minRepairDelay)
	}
}

// repairAfter waits for d and then takes a snapshot from which the failed log can restart. It retries with
// exponential backoff until that succeeds.
func (m *Manager) repairAfter(d time.Duration) {
	m.later(d, func(ctx context.Context) {
		// Any snapshot repairs the log, so there is no need to wait for the save lock. For the same reason the
		// journal's state, and not the result of this attempt, decides whether to retry.
		if m.journal.failed() {
			if err := m.tryAcquire(); err == nil {
				_ = m.saveAndRelease(ctx, repairingLog)
			}
		}
		if m.journal.failed() {
			m.repairAfter(min(2*d, maxRepairDelay))
			return
		}

		m.withStatus(func(*status) { m.repairScheduled = false })
		m.clearLogError()

		// If the log failed again while repairScheduled was still set, that failure scheduled no repair. This check
		// must therefore follow the reset of the flag.
		if m.journal.failed() {
			m.scheduleRepair()
		}
	})
}

// clearLogError makes the engine accept writes again after a log failure. It does not clear the error of a failed
// snapshot.
func (m *Manager) clearLogError() {
	if err := m.eng.DiskError(); err != nil && !errors.Is(err, engine.ErrSnapshotFailed) {
		m.eng.SetDiskError(nil)
	}
}
