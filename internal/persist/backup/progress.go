package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Status describes the state of a continuous backup.
type Status struct {
	On       bool          // the store has a backup
	Position int64         // position of the last transaction in the bucket
	Lag      time.Duration // age of the oldest write that is not known to be in the bucket, or 0
	Err      error         // why the last upload or deletion failed, or nil
}

// progress tracks which writes are in the bucket. It never waits for the Writer's goroutines, so that a stall shows.
//
// The Writer uploads in rounds. A round covers the writes that precede its beginning.
type progress struct {
	mu       sync.Mutex
	position int64
	oldest   change // the oldest write that no finished round covers
	next     change // the first write since the last round began
	begun    int64  // number of rounds
	finished int64  // the last round that has succeeded
	toCheck  int64  // the last round that must begin at once, and check that the backup exists
	current  int64  // a time at which the store had no later write than the bucket, in Unix ms, or 0

	uploadErr, maintenanceErr error
	failed                    time.Time     // of the first failed upload since the last success, or zero
	stopped                   error         // why no more rounds will follow
	advanced                  chan struct{} // closed when finished or stopped changes; nil if there are no waiters
}

// A change is the time of a write. The zero value means that there is no write.
type change struct {
	clock   int64     // by the store's clock, in Unix ms
	noticed time.Time // by the system clock
}

func (c *change) exists() bool { return !c.noticed.IsZero() }

// notBefore records that the writes before t are in the bucket.
func (c *change) notBefore(t time.Time) {
	if t.After(c.noticed) {
		c.noticed = t
	}
}

// assumeBehind records that the bucket may lack writes whose times are unknown, such as those of an earlier process.
func (p *progress) assumeBehind(now int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.oldest.exists() {
		p.oldest = change{now, time.Now()}
	}
	p.current = 0
	p.toCheck = p.begun + 1
}

// onWrite records a write at the given time.
func (p *progress) onWrite(clock int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.next.exists() {
		p.next = change{clock, time.Now()}
	}
	if !p.oldest.exists() {
		p.oldest = p.next
		p.current = clock - 1
	}
}

// due returns when the next round should begin. ok is false if there is nothing to upload.
func (p *progress) due(interval time.Duration) (at time.Time, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.toCheck > p.finished {
		return time.Time{}, true
	}
	return p.oldest.noticed.Add(interval), p.oldest.exists()
}

// requestCheck makes a round due that checks that the backup exists.
func (p *progress) requestCheck() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.toCheck = p.begun + 1
}

// beginRound reports whether the round must check that the backup exists.
func (p *progress) beginRound() (mustCheck bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.begun++
	p.next = change{}
	return p.toCheck > p.finished
}

// onEntry records that e is the new end of the chain. now is the store's time.
func (p *progress) onEntry(e *Entry, now int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.position = e.Position
	p.failed = time.Time{}

	// A long round reduces the lag with each entry. After the clock was set back, the entry's age is unknown.
	hasData := e.Kind == KindRecords || e.Kind == KindReset
	if hasData && p.oldest.exists() && e.Clock <= now {
		p.oldest.notBefore(time.Now().Add(-time.Duration(now-e.Clock) * time.Millisecond))
	}
}

// finishRound records that the bucket has all writes that precede the last beginRound.
func (p *progress) finishRound() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.finished = p.begun
	covered := p.oldest.noticed
	p.oldest = p.next
	if p.oldest.exists() {
		p.current = p.oldest.clock - 1

		// A snapshot may include writes that followed the round's beginning.
		p.oldest.notBefore(covered)
	}
	p.broadcast()
}

// currentUntil returns a time at which the store had no later write than the bucket, or 0 if none is known.
func (p *progress) currentUntil() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.current
}

// setUploadErr records the result of the last attempt to upload, and reports whether the one before had failed.
func (p *progress) setUploadErr(err error) (wasFailing bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	wasFailing = p.uploadErr != nil
	p.uploadErr = err
	if err == nil {
		p.failed = time.Time{}
	} else if p.failed.IsZero() {
		p.failed = time.Now()
	}
	return wasFailing
}

// hasFailedFor reports whether all uploads of the last d have failed.
func (p *progress) hasFailedFor(d time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.failed.IsZero() && time.Since(p.failed) >= d
}

func (p *progress) setMaintenanceErr(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.maintenanceErr = err
}

// stop makes waiting callers return err, unless an earlier call has given a reason.
func (p *progress) stop(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = cmp.Or(p.stopped, err)
	p.broadcast()
}

func (p *progress) broadcast() {
	if p.advanced != nil {
		close(p.advanced)
		p.advanced = nil
	}
}

func (p *progress) status() Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := Status{On: true, Position: p.position, Err: cmp.Or(p.uploadErr, p.maintenanceErr)}
	if p.oldest.exists() {
		// The lag is never 0 while a write is missing.
		s.Lag = max(time.Since(p.oldest.noticed).Truncate(time.Millisecond), time.Millisecond)
	}
	return s
}

// await waits until the bucket has all writes so far, and has been checked. It calls wake to get a round.
func (p *progress) await(ctx context.Context, wake func()) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if errors.Is(p.stopped, ErrConflict) {
		return p.stopped
	}

	// A round in progress may have begun before the caller's write.
	round := p.begun + 1
	p.toCheck = round
	wake()
	for p.finished < round {
		if p.stopped != nil {
			return p.stopped
		}
		if ctx.Err() != nil && p.uploadErr != nil {
			return fmt.Errorf("%w: %w", ctx.Err(), p.uploadErr)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}

		if p.advanced == nil {
			p.advanced = make(chan struct{})
		}
		advanced := p.advanced
		p.mu.Unlock()
		select {
		case <-advanced:
		case <-ctx.Done():
		}
		p.mu.Lock()
	}
	return nil
}
