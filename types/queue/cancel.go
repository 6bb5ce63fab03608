package queue

import (
	"context"
	"encoding/hex"
	"strings"

	"github.com/residedb/reside/internal/bridge/scriptrun"
)

// lookupScript takes a unique ID, and returns its entry in the unique key.
var lookupScript = scriptrun.New(luaStart + `return call('HGET', unique, ARGV[1])`)

// cancelScript takes the index of a key, a member of it, and the ID and unique ID of its job. It deletes the job, and
// returns whether it was still in that key. Without a member it deletes only the metadata.
var cancelScript = scriptrun.New(luaStart + luaForget + luaTidy + `
local key, member = KEYS[ARGV[1] + 1], ARGV[2]
if member ~= '' and (key == ready and call('LREM', key, '0', member) or call('ZREM', key, member)) == 0 then
	return 0
end
if key == leases then
	call('HDEL', running, member)
	redis.pcall('PUBLISH', ready, member)
end
forget(ARGV[3], ARGV[4])
tidy()
return 1`)

// Cancel deletes the waiting or running job with the given [Job.ID] or [JobOptions.UniqueID], and reports whether
// there was one. The context of a running job is canceled with [ErrCanceled], but Cancel does not wait for its handler.
// A worker that misses the message cancels the context with [ErrLeaseLost] when it next renews the lease.
//
// Cancel takes O(log n) for the unique ID of a job that has not been due yet, or of no job. Otherwise it searches the
// queue in small batches, which is O(n).
func (q *Queue[T]) Cancel(ctx context.Context, id string) (found bool, err error) {
	return q.untyped.cancel(ctx, id)
}

func (q *queue) cancel(ctx context.Context, id string) (found bool, err error) {
	entry, err := runRepeatable[string](ctx, q.store, lookupScript, q.keys, id)
	if err != nil || (entry == "" && !isJobID(id)) {
		return false, q.wrap("cancel", err)
	}
	// A job moves from the ready list to the leases, and then between those and the scheduled jobs. The second round
	// finds a job that has moved during the first.
	sources := []source{{key: readyKey}, {key: leasesKey}, {key: scheduledKey}, {key: leasesKey}, {key: scheduledKey}}
	jobID, due, _ := strings.Cut(entry, " ")
	if entry == "" {
		jobID = id
	} else {
		sources = append([]source{{key: scheduledKey, when: due}}, sources...)
	}
	for _, src := range append(sources, source{key: leasesKey}) {
		src.id = jobID
		if found, err := q.cancelIn(ctx, src); found || err != nil {
			return found, q.wrap("cancel", err)
		}
	}
	if entry != "" { // the job has just ended, or the entry is orphaned
		_, err = runRepeatable[bool](ctx, q.store, cancelScript, q.keys, readyKey, "", jobID, id)
	}
	return false, q.wrap("cancel", err)
}

// cancelIn deletes the first job of a source, and reports whether there was one.
func (q *queue) cancelIn(ctx context.Context, src source) (found bool, err error) {
	for it, err := range q.scan(ctx, src) {
		if err != nil {
			return false, err
		}
		return scriptrun.Run[bool](ctx, q.store, cancelScript, q.keys, src.key, it.member, it.id, it.uniqueID)
	}
	return false, nil
}

// isJobID reports whether id has the form of a result of newID.
func isJobID(id string) bool {
	_, err := hex.DecodeString(id)
	return len(id) == idLength && err == nil
}

// pauseScript takes whether to pause. Its first write is a deletion, so that it works on a full store.
var pauseScript = scriptrun.New(luaStart + `
call('DEL', paused)
if ARGV[1] == '1' then
	call('SET', paused, now)
else
	redis.pcall('PUBLISH', ready, '')
end
return 0`)

// Pause makes the workers of all processes stop claiming jobs until [Queue.Resume] is called. Running jobs continue,
// and jobs can still be added. The state is stored with the queue. O(1).
func (q *Queue[T]) Pause(ctx context.Context) error {
	return q.untyped.pause(ctx)
}

func (q *queue) pause(ctx context.Context) error {
	_, err := runRepeatable[int](ctx, q.store, pauseScript, q.keys, true)
	return q.wrap("pause", err)
}

// Resume undoes [Queue.Pause]. O(1).
func (q *Queue[T]) Resume(ctx context.Context) error {
	return q.untyped.resume(ctx)
}

func (q *queue) resume(ctx context.Context) error {
	_, err := runRepeatable[int](ctx, q.store, pauseScript, q.keys, false)
	return q.wrap("resume", err)
}
