package durable

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/engine"
)

// This file holds writes back before they begin, and wakes the journal's waiters.

// Admit is called before a write. It blocks while the buffer is full, a sync is overdue or a rewrite has to free
// disk space. It returns ErrDisk if the log has failed or the disk is full.
func (j *journal) Admit(ctx context.Context) error {
	if !j.blocked.Load() {
		return nil
	}

	measured := false
	waited := false
	for {
		j.mu.Lock()

		// Space may have been freed since the disk was found full, so it is measured again before the write is
		// rejected. That happens only once, or the caller would spin on a full disk.
		remeasure := !measured && j.fullError() != nil
		if exhausted := j.exhausted(); exhausted || remeasure {
			// The check needs j.mu to set the new budget.
			j.mu.Unlock()
			await := j.space.await
			if exhausted {
				await = j.awaitBudget
			}
			if err := await(ctx); err != nil {
				return err
			}
			measured = true
			continue
		}

		if !j.congested() {
			err := j.checkAdmission()
			j.mu.Unlock()
			return err
		}
		err := j.holdBack(ctx, waited)
		j.mu.Unlock()
		if err != nil {
			return err
		}
		waited = true
	}
}

// awaitBudget waits until the budget of disk space is no longer exhausted, which can take many checks. Only the first
// caller waits for those. The others queue behind it, so that a check does not wake them all.
func (j *journal) awaitBudget(ctx context.Context) error {
	select {
	case j.space.turn <- struct{}{}:
		defer func() { <-j.space.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}

	for {
		j.mu.Lock()
		exhausted := j.exhausted()
		j.mu.Unlock()
		if !exhausted {
			return nil
		}
		if err := j.space.await(ctx); err != nil {
			return err
		}
	}
}

// congested reports whether new writes must wait for a flush or a sync. j.mu must be held.
func (j *journal) congested() bool {
	if j.fence != nil || j.state == broken || j.state == repairing {
		return false // they are rejected at once
	}
	return j.overdue != 0 || j.buffer.size >= j.maxBuffered
}

// checkAdmission returns an error if a write that need not wait is rejected. j.mu must be held.
func (j *journal) checkAdmission() error {
	switch {
	case j.fence != nil:
		return j.fence
	case j.state == broken || j.state == repairing:
		return fmt.Errorf("%w: %w", engine.ErrDisk, j.err)
	}

	// The flag has several causes, and the end of one does not clear it. Here all are known under j.mu, because Admit
	// has already checked the others.
	j.blocked.Store(j.fullError() != nil)
	return j.fullError()
}

// holdBack queues a caller of Admit until the congestion has ended or ctx is done. A caller that has waited before goes
// to the front. j.mu must be held, and is unlocked during the wait.
func (j *journal) holdBack(ctx context.Context, waited bool) error {
	ready := make(chan struct{})
	place := j.heldBack.PushBack(ready)
	if waited {
		j.heldBack.MoveToFront(place)
	}
	j.mu.Unlock()
	err := waitClosed(ctx, ready)
	j.mu.Lock()

	// A caller that gives up wakes others too, because it may have been woken at the same time.
	j.heldBack.Remove(place)
	j.wakeHeldBack()
	return err
}

// wakeHeldBack wakes the first two callers in the queue, unless the journal is congested. Each of them wakes two more, so
// a long queue drains quickly, but no longer than there is room. If all were woken at once, most would find the buffer
// full again, at every flush. j.mu must be held.
func (j *journal) wakeHeldBack() {
	for range 2 {
		first := j.heldBack.Front()
		if first == nil || j.congested() {
			return
		}
		close(j.heldBack.Remove(first).(chan struct{}))
	}
}

// broadcast wakes the goroutines whose wait a change of the journal's state may have ended. j.mu must be held.
func (j *journal) broadcast() {
	j.changed.fire()
	if j.overdue == 0 {
		j.caughtUp.fire()
	}
	j.wakeHeldBack()
}

// An event wakes the goroutines that wait for it. It is guarded by journal.mu.
type event struct {
	fired chan struct{} // nil if there are no waiters
}

// wait returns a channel that the next call of fire closes.
func (e *event) wait() <-chan struct{} {
	if e.fired == nil {
		e.fired = make(chan struct{})
	}
	return e.fired
}

func (e *event) fire() {
	if e.fired != nil {
		close(e.fired)
		e.fired = nil
	}
}

// waitClosed waits until the channel is closed. It returns ctx.Err() if ctx is done first.
func waitClosed(ctx context.Context, closed <-chan struct{}) error {
	select {
	case <-closed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
