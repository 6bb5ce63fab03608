package queue

import (
	"context"
	"errors"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/bridge/scriptrun"
)

// ErrDead is passed to [Options.OnError] when a job becomes a dead letter. The error names the job's ID, and also
// wraps the error of its last attempt, or [ErrLeaseLost] if its lease expired. The report is lost if the process
// dies or the server's reply is lost, so alert on [Stats.Dead].
var ErrDead = errors.New("reside: the job is now a dead letter")

// A DeadLetter is a job that is no longer retried. Its Attempt is the number of its last attempt.
type DeadLetter[T any] struct {
	Job[T]
	Failed    time.Time // when the job became a dead letter
	LastError string    // the message of the last attempt's error, truncated to 1 KiB, or to 64 bytes in a full store
}

// listDeadScript takes the start of a lexicographical range and a count. It returns the first dead letters in the
// range, each followed by its metadata.
var listDeadScript = scriptrun.NewReadOnly(luaStart + `
local page, from, size = {}, ARGV[1], 0
while #page < 2 * ARGV[2] and size < maxBytes do
	local letter = call('ZRANGEBYLEX', dead, from, '+', 'LIMIT', '0', '1')[1]
	if not letter then break end
	local id = string.match(letter, '^[^ ]*')
	page[#page + 1], page[#page + 2] = letter, call('HGET', deadmeta, id) or ''
	from, size = '[' .. id .. '!', size + #letter
end
return page`)

// Dead returns an iterator over the dead letters, in about the order in which the jobs were added. It reads them in
// small batches, and the loop may requeue or delete them.
//
// If a value cannot be decoded, the iterator yields the dead letter without its value, together with an error that
// matches types.ErrDecode, and continues. Any other error ends the iteration.
func (q *Queue[T]) Dead(ctx context.Context) iter.Seq2[DeadLetter[T], error] {
	return func(yield func(DeadLetter[T], error) bool) {
		err := q.untyped.eachDead(ctx, func(s stored, failed time.Time, lastError string) bool {
			job, err := q.decode(&s)
			return yield(DeadLetter[T]{job, failed, lastError}, q.untyped.wrap("read dead letter "+s.id, err))
		})
		if err != nil {
			yield(DeadLetter[T]{}, err)
		}
	}
}

// eachDead calls visit for each dead letter, until visit returns false.
func (q *queue) eachDead(ctx context.Context, visit func(s stored, failed time.Time, lastError string) bool) error {
	from := "-"
	for {
		page, err := runRepeatable[[]string](ctx, q.store, listDeadScript, q.keys, from, 100)
		if err != nil || len(page) == 0 {
			return q.wrap("list dead letters", err)
		}
		for i := 0; i < len(page); i += 2 {
			s, failed, lastError := parseDeadLetter(page[i], page[i+1])
			if !visit(s, failed, lastError) {
				return nil
			}
			from = "[" + s.id + "!" // the character after the space that ends the ID
		}
	}
}

// parseDeadLetter parses a member of the dead key and its metadata.
func parseDeadLetter(member, metadata string) (s stored, failed time.Time, lastError string) {
	s = parseRecord(member, metadata)
	when, rest, _ := strings.Cut(s.payload, " ")
	quoted, payload, ok := strings.Cut(rest, "\n")
	ms, err1 := strconv.ParseInt(when, 10, 64)
	lastError, err2 := strconv.Unquote(quoted)
	s.corrupt = s.corrupt || !ok || err1 != nil || err2 != nil
	if s.corrupt {
		return s, time.Time{}, ""
	}
	s.payload = payload
	return s, time.UnixMilli(ms), lastError
}

// removeDeadScript takes an ID, and optionally a record, metadata and a unique ID with which it requeues the job. It
// returns 1 if the dead letter existed, 0 if it did not, and -1 if another job has the unique ID.
var removeDeadScript = scriptrun.New(luaStart + luaSchedule + `
local id, record, metadata, uniqueID = unpack(ARGV)
if record and uniqueID ~= '' and call('HEXISTS', unique, uniqueID) == 1 then return -1 end
if string.find(id, ' ', 1, true) or call('ZREMRANGEBYLEX', dead, '[' .. id .. ' ', '(' .. id .. '!') == 0 then
	return 0
end
call('HDEL', deadmeta, id)
if record then
	schedule(record, now)
	if metadata ~= '' then call('HSET', meta, id, metadata) end
	if uniqueID ~= '' then call('HSET', unique, uniqueID, id .. ' ' .. now) end
end
return 1`)

// Requeue makes the dead letter with the given ID ready again, starting at attempt 1. It reports whether the dead
// letter existed. If another job has its unique ID, the dead letter stays, and the error matches [ErrDuplicate].
// O(log n).
func (q *Queue[T]) Requeue(ctx context.Context, id string) (found bool, err error) {
	return q.untyped.requeue(ctx, id)
}

func (q *queue) requeue(ctx context.Context, id string) (found bool, err error) {
	page, err := runRepeatable[[]string](ctx, q.store, listDeadScript, q.keys, "["+id+" ", 1)
	if err != nil || len(page) == 0 {
		return false, q.wrap("requeue", err)
	}
	s, _, _ := parseDeadLetter(page[0], page[1])
	switch {
	case s.id != id:
		return false, nil
	case s.corrupt:
		return true, q.wrap("requeue", errCorrupt)
	}
	record := id + " 0 " + strconv.FormatInt(s.added, 10) + " " + s.payload
	n, err := scriptrun.Run[int](ctx, q.store, removeDeadScript, q.keys, id, record, page[1], s.uniqueID)
	if n < 0 {
		err = ErrDuplicate
	}
	return n != 0, q.wrap("requeue", err)
}

// DeleteDead deletes the dead letter with the given ID, and reports whether it existed. O(log n).
func (q *Queue[T]) DeleteDead(ctx context.Context, id string) (found bool, err error) {
	return q.untyped.deleteDead(ctx, id)
}

func (q *queue) deleteDead(ctx context.Context, id string) (found bool, err error) {
	n, err := scriptrun.Run[int](ctx, q.store, removeDeadScript, q.keys, id)
	return n > 0, q.wrap("delete dead letter", err)
}
