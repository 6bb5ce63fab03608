package queue

import (
	"context"

	"github.com/residedb/reside/internal/base/overcommit"
	"github.com/residedb/reside/internal/bridge/scripterr"
)

// This file lets a handler add jobs to a full store. Otherwise a backlog of jobs that each add the next step of their
// work would never drain. The process counts the size of such jobs, less that of the jobs that succeed afterwards.

const (
	maxOvercommit = 256 << 10 // the count, in bytes, from which a full store rejects the jobs of handlers too
	jobOverhead   = 200       // about the memory of a job without its value and metadata
)

func (j *newJob) size() int64 { return int64(len(j.payload) + len(j.metadata) + jobOverhead) }

// reserveRoom reports whether jobs that could not be added because of err may exceed the store's limit.
func (q *queue) reserveRoom(ctx context.Context, err error, jobs ...newJob) bool {
	if !scripterr.IsFull(err) || !overcommit.HasBudget(ctx) {
		return false
	}
	var size int64
	for i := range jobs {
		size += jobs[i].size()
	}
	count := q.client.OvercommittedJobs()
	for {
		old := count.Load()
		if old >= maxOvercommit {
			return false
		}
		if count.CompareAndSwap(old, old+size) {
			return true
		}
	}
}

// freeRoom accounts for a job that has been deleted.
func (p *pool) freeRoom(s *stored) {
	size := int64(len(s.payload) + s.metadataSize + jobOverhead)
	overcommit.Credit(p.stopCtx, size)
	count := p.queue.client.OvercommittedJobs()
	for {
		old := count.Load()
		if old == 0 || count.CompareAndSwap(old, max(old-size, 0)) {
			return
		}
	}
}
