package durable

import "github.com/residedb/reside/persist"

// This file implements the flush lock, which grants exclusive use of the log.

// acquireLocked takes the flush lock, which must be free. j.mu must be held.
func (j *journal) acquireLocked() { j.busy = true }

// acquire takes the flush lock, which grants exclusive use of the log. It blocks until the lock is free.
func (j *journal) acquire() {
	j.mu.Lock()
	for j.busy {
		// The holder needs j.mu to release the flush lock. All waiters wake then, and only one gets the lock, so the
		// others check again.
		turn := j.released.wait()
		j.mu.Unlock()
		<-turn
		j.mu.Lock()
	}
	j.acquireLocked()
	j.mu.Unlock()
}

// release releases the flush lock and wakes the goroutines that wait for it. j.mu must be held.
func (j *journal) release() {
	j.busy = false
	j.released.fire()
	j.broadcast()
}

// withLog calls f with exclusive use of the log. If the journal has never had a log, f must not use its argument.
func (j *journal) withLog(f func(log persist.Log) error) error {
	j.acquire()
	err := f(j.log)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.release()
	return err
}
