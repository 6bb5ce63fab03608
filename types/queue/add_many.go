package queue

import (
	"context"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/bridge"
)

// maxAddBatch is the most jobs that one call to the store adds. Each has seven arguments, and ElastiCache Serverless
// allows 3,999 in a request.
const maxAddBatch = 500

// AddMany adds a job for each value, in order, and returns their IDs. options returns the options of a value's job,
// and may be nil. AddMany takes one round trip for every 500 jobs or 1 MiB.
//
// If a value or its options are invalid, no job is added. If a unique ID is in use, the result has the existing job's
// ID in that position, the other jobs are added, and the error matches [ErrDuplicate]. If the store fails, AddMany
// returns the IDs that it has so far, so continue with values[len(ids):]. A lost reply is handled as in [Queue.Add]:
// after remote.ErrUnknown, some of the remaining jobs may have been added too.
func (q *Queue[T]) AddMany(ctx context.Context, values []T, options func(T) JobOptions) (ids []string, err error) {
	return q.untyped.addMany(ctx, len(values), func(i int) (o JobOptions, encode encodeFunc) {
		if options != nil {
			o = options(values[i])
		}
		return o, func() ([]byte, error) { return q.codec.Append(nil, values[i]) }
	})
}

// addMany adds n jobs. describe returns the options and the value of each.
func (q *queue) addMany(ctx context.Context, n int, describe func(i int) (JobOptions, encodeFunc)) ([]string, error) {
	jobs := make([]newJob, n)
	for i := range jobs {
		o, encode := describe(i)
		job, err := q.prepareTraced(ctx, o, encode)
		if err != nil {
			return nil, q.wrap(fmt.Sprintf("add value %d", i), err)
		}
		jobs[i] = job
	}
	if err := q.checkAdd(ctx, q.store); err != nil {
		return nil, q.wrap("add", err)
	}
	q.register()

	ids := make([]string, 0, n)
	var duplicate error
	for len(ids) < n {
		batch := q.firstBatch(jobs[len(ids):])
		duplicates, err := q.addBatch(ctx, batch)
		if failed(err) {
			return ids, q.wrap("add", err)
		}
		for i := range batch {
			id := batch[i].id
			if len(duplicates) > 0 && duplicates[0].text("id") == id {
				id = duplicates[0].text("existing")
				duplicates = duplicates[1:]
				duplicate = ErrDuplicate
			}
			ids = append(ids, id)
		}
		if err != nil {
			return ids, q.wrap("add", err)
		}
	}
	return ids, q.wrap("add", duplicate)
}

// addBatch adds jobs with one call to the store, and returns a row for each duplicate.
func (q *queue) addBatch(ctx context.Context, jobs []newJob) (duplicates []row, _ error) {
	hasOptions := func(j newJob) bool { return j.metadata != "" || j.delay != 0 }
	if bridge.Target(q.store).Remote == nil && !slices.ContainsFunc(jobs, hasOptions) {
		return nil, q.addLocally(ctx, q.store, jobs...)
	}

	var args []any
	for i := range jobs {
		args = jobs[i].appendArgs(args)
	}
	return addScript.runRepeatable(ctx, q.store, q.keys, args...)
}

// firstBatch returns the first of jobs, and as many of the following ones as fit in the same call.
func (q *queue) firstBatch(jobs []newJob) []newJob {
	room := min(maxBytes, q.eng.ScriptMemory()/4)
	for i := range jobs {
		room -= jobs[i].size()
		if i == maxAddBatch || room < 0 {
			return jobs[:max(i, 1)]
		}
	}
	return jobs
}
