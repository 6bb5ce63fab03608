package durable

import "log/slog"

// This file implements the periodic sync of the log, and blocks writers while it is overdue.

// periodicSync writes and syncs the records added since the last sync. If that takes longer than syncInterval,
// writers block until it has finished.
func (j *journal) periodicSync() {
	j.mu.Lock()

	// The flag is cleared under the same lock as last is read, so every later record schedules another sync.
	j.syncScheduled = false
	last := j.seq
	if j.durable.Load() >= last || j.state != running {
		j.mu.Unlock()
		return
	}
	concurrent := j.mapped != nil
	j.mu.Unlock()

	// The timer starts before the flush lock is taken, because waiting for a slow flush delays the sync too.
	timer := j.clock.AfterFunc(syncInterval, func() { j.setOverdue(last) })
	j.syncUpTo(last, concurrent)
	timer.Stop()
}

// syncUpTo writes and syncs the records up to position, if the log is running. If concurrent is set, the log must be a
// mappedLog, and flushes continue during the sync.
func (j *journal) syncUpTo(position int64, concurrent bool) {
	// A concurrent sync covers only the records that are in the log when it starts, so the buffer is written first.
	j.flushIf(func() bool { return j.durable.Load() < position }, !concurrent)
	if concurrent {
		j.syncConcurrently()
	}
}

// setOverdue applies backpressure: it makes new writes block until position is durable.
func (j *journal) setOverdue(position int64) {
	j.mu.Lock()
	defer j.mu.Unlock()

	// The sync may have finished or failed just as the timer fired. Writers would then wait for a sync that may never
	// come.
	if j.state == running && j.durable.Load() < position {
		if j.overdue == 0 {
			j.health.log.Emit("late", slog.LevelWarn, "fsync of the append-only log is slow; writes are blocked",
				"position", position)
		}
		j.overdue = max(j.overdue, position)
		j.blocked.Store(true)
	}
}

// setDurable records that the log has been synced up to position. j.mu must be held.
func (j *journal) setDurable(position int64) {
	j.durable.Store(position)

	// A sync that ends before the overdue position must not unblock the writers.
	if j.overdue <= position {
		j.overdue = 0
	}
}
