package queue

import (
	"cmp"
	"context"
	"encoding/hex"
	"strconv"

	"github.com/residedb/reside/internal/bridge"
)

// Cancel deletes the waiting or running job with the given [Job.ID] or [JobOptions.UniqueID], and reports whether
// there was one. The context of a running job is canceled with [ErrCanceled], but Cancel does not wait for its handler.
// A worker that misses the message cancels the context with [ErrLeaseLost] when it next renews the lease.
//
// A unique ID also cancels the job that [JobOptions.Rerun] holds for it.
//
// Cancel takes O(log n) for a unique job that is delayed or running, and for a unique ID of no job. Otherwise it
// searches the queue, which is O(n) and takes a round trip for every 20,000 jobs. To cancel many, use [Queue.CancelAll].
func (q *Queue[T]) Cancel(ctx context.Context, id string) (found bool, err error) {
	return q.untyped.cancel(ctx, id)
}

func (q *queue) cancel(ctx context.Context, id string) (found bool, err error) {
	var targets []any
	if isJobID(id) {
		targets = []any{id, ""}
	}
	n, err := q.deleteJobs(ctx, id, "", targets)
	return n > 0, q.wrap("cancel", err)
}

// CancelAll cancels the waiting and running jobs for which match returns true, as [Queue.Cancel] does, and returns
// their number. If match is nil, it cancels all jobs. It is O(n), and takes two round trips for every 1,000 jobs.
//
// match may be called more than once for a job. A job that cannot be decoded is skipped, and the error then matches
// types.ErrDecode. CancelAll is not atomic: workers continue to start jobs, and it can miss a job that is added
// meanwhile or, in a long queue, one that is retried several times meanwhile. [Queue.Pause] prevents the latter.
func (q *Queue[T]) CancelAll(ctx context.Context, match func(Entry[T]) bool) (n int, err error) {
	return q.untyped.cancelAll(ctx, func(it *item) (bool, error) {
		if match == nil {
			return true, nil
		}
		entry, err := decodeEntry(q, it)
		return err == nil && match(entry), err
	})
}

func (q *queue) cancelAll(ctx context.Context, match func(*item) (bool, error)) (n int, err error) {
	// A job leaves the ready list for good, but then moves between the leases and the scheduled jobs. The second
	// listing finds a job that has moved between two pages of the first.
	listings := []listing{
		{size: maxPageSize, sources: []string{"ready", "unleased", "leased", "scheduled"}},
		{size: maxPageSize, sources: []string{"leased", "scheduled"}},
	}

	// In the process, the context's end rolls a page back. Small pages let calls with a short deadline make progress.
	if bridge.Target(q.store).Remote == nil {
		listings[0].size = firstPageSize
	}

	var skipped error
	for _, l := range listings {
		for len(l.sources) > 0 {
			page, err := q.nextPage(ctx, &l)
			if err != nil {
				return n, q.wrap("cancel", err)
			}
			var targets []any
			readyIndex := int64(-1)
			for i := range page {
				matches, err := match(&page[i])
				skipped = cmp.Or(skipped, err)
				if matches {
					targets = append(targets, page[i].id, page[i].location)
					readyIndex = max(readyIndex, page[i].index)
				}
			}
			if len(targets) == 0 {
				continue
			}
			deleted, err := q.deleteJobs(ctx, "", strconv.FormatInt(readyIndex, 10), targets)
			n += deleted
			if err != nil {
				return n, q.wrap("cancel", err)
			}
		}
	}
	return n, skipped
}

// deleteJobs runs cancel.lua, which describes the arguments, until its search is complete. It returns the number of
// deleted jobs.
func (q *queue) deleteJobs(ctx context.Context, uniqueID, readyIndex string, targets []any) (n int, err error) {
	cursor := row{"readyIndex", readyIndex}
	for {
		args := []any{uniqueID, cursor.text("readyIndex"), cursor.text("score"), cursor.text("previous")}
		rows, err := q.walk(ctx, cancelScript.run, append(args, targets...)...)
		targets = nil
		for _, r := range rows {
			switch r.kind() {
			case "deleted":
				n++
			case "pending":
				targets = append(targets, r.text("pending"), "")
			default:
				cursor = r
			}
		}
		if err != nil || len(targets) == 0 {
			return n, err
		}
	}
}

// isJobID reports whether id has the form of a result of newID.
func isJobID(id string) bool {
	_, err := hex.DecodeString(id)
	return len(id) == idLength && err == nil
}
