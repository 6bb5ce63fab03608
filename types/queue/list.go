package queue

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/bridge/scriptrun"
	"github.com/residedb/reside/store"
)

// A State selects the jobs that [Queue.Jobs] lists. [Stats] counts the jobs in each.
type State int

// The states of a job that is not a dead letter.
const (
	Ready   State = iota + 1 // waiting for a worker
	Delayed                  // not due yet
	Running                  // claimed by a worker
)

// An Entry is a waiting or running job. Its Attempt is the number of the next or the current attempt.
type Entry[T any] struct {
	Job[T]

	// Due is when the job becomes or became ready. For a running job, that is when its lease expires unless it is
	// renewed.
	Due time.Time

	// LastError is the message of a waiting job's last error, truncated to 256 bytes. It is empty if no attempt has
	// failed, and may be dropped if the store is full.
	LastError string
}

// Jobs returns an iterator over the jobs in the given state, in about the order of their due times. It reads them in
// small batches, so it can miss or repeat jobs if the queue changes meanwhile. Errors are as for [Queue.Dead].
func (q *Queue[T]) Jobs(ctx context.Context, state State) iter.Seq2[Entry[T], error] {
	return func(yield func(Entry[T], error) bool) {
		err := q.untyped.eachJob(ctx, state, func(it item) bool {
			job, err := q.decode(&it.stored)
			job.Attempt++
			return yield(Entry[T]{job, it.due, it.lastError}, q.untyped.wrap("read job "+it.id, err))
		})
		if err != nil {
			yield(Entry[T]{}, err)
		}
	}
}

// eachJob calls visit for each job in the given state, until visit returns false.
func (q *queue) eachJob(ctx context.Context, state State, visit func(item) bool) error {
	var sources []source
	switch state {
	case Ready:
		sources = []source{{key: scheduledKey, when: "due"}, {key: leasesKey, when: "due"}, {key: readyKey}}
	case Delayed:
		sources = []source{{key: scheduledKey, when: "later"}}
	case Running:
		sources = []source{{key: leasesKey, when: "later"}}
	default:
		return q.wrap("list jobs", fmt.Errorf("%w: unknown state %d", store.ErrOptions, state))
	}
	for _, src := range sources {
		for it, err := range q.scan(ctx, src) {
			if err != nil {
				return q.wrap("list jobs", err)
			}
			if !visit(it) {
				return nil
			}
		}
	}
	return nil
}

// A source is a part of a key that holds jobs.
type source struct {
	key  int    // readyKey, scheduledKey or leasesKey
	when string // "due" for the scores up to now, "later" for the others, a number for that score, or "" for all
	id   string // if not empty, only the jobs with this ID
}

// An item is a job that was read from a source.
type item struct {
	stored
	member    string // the job's element in the source's key
	due       time.Time
	lastError string
}

// pageScript takes a source, a count and a cursor of two values. It returns the next cursor, which is empty at the
// end, and then the score, lease name, record, metadata and last error of each job.
//
// A search reads the list backward, because claims move the remaining jobs forward. The cursor of a sorted set is a
// score and the number of members with that score that have been read.
var pageScript = scriptrun.NewReadOnly(luaStart + `
local key, when, id, count, cursor, skip = KEYS[ARGV[1] + 1], ARGV[2], ARGV[3], ARGV[4] + 0, ARGV[5], ARGV[6] + 0
local page, size, errorsAt, lastErrors = {'', 0}, 0

local function visit(score, name, record)
	local found = string.match(record, '^[^ ]*')
	if id ~= '' and found ~= id then return end
	if key == scheduled and score ~= errorsAt then
		errorsAt, lastErrors = score, {}
		for _, e in ipairs(call('ZRANGEBYSCORE', errors, score, score, 'LIMIT', '0', '4096')) do
			lastErrors[string.match(e, '^[^ ]*')] = string.match(e, ' (.*)')
		end
	end
	local metadata, lastError = call('HGET', meta, found) or '', lastErrors and lastErrors[found] or ''
	for _, field in ipairs({score, name, record, metadata, lastError}) do page[#page + 1] = field end
	size = size + #record
end

if key == ready and id ~= '' then
	local last = math.min(tonumber(cursor) or math.huge, call('LLEN', key) - 1)
	local first = math.max(last - count + 1, 0)
	for _, record in ipairs(call('LRANGE', key, first, last)) do visit('', '', record) end
	if first > 0 then page[1] = first - 1 end
elseif key == ready then
	local first = tonumber(cursor) or 0
	for i, record in ipairs(call('LRANGE', key, first, first + count - 1)) do
		visit('', '', record)
		page[1] = first + i
		if size >= maxBytes then break end
	end
else
	local from, to = tonumber(when) and when or '-inf', tonumber(when) and when or '+inf'
	if when == 'due' then to = now elseif when == 'later' then from = '(' .. now end
	local members = call('ZRANGEBYSCORE', key, cursor == '' and from or cursor, to, 'WITHSCORES', 'LIMIT', skip, count)
	for i = 1, #members, 2 do
		local member, score = members[i], members[i + 1]
		if key == scheduled then
			visit(score, '', member)
		else
			local record = call('HGET', running, member) or ''
			if record ~= '' then visit(score, member, record) end
		end
		cursor, skip = score, score == cursor and skip + 1 or 1
		page[1], page[2] = cursor, skip
		if size >= maxBytes then break end
	end
end
return page`)

// scan returns an iterator over the jobs of a source. An error ends the iteration.
func (q *queue) scan(ctx context.Context, src source) iter.Seq2[item, error] {
	return func(yield func(item, error) bool) {
		// The size of a page starts small, because the jobs may be large. It doubles while pages fit in maxBytes.
		count := 1
		cursor := ""
		skip := "0"
		for {
			page, err := runRepeatable[[]string](ctx, q.store, pageScript, q.keys,
				src.key, src.when, src.id, count, cursor, skip)
			if count > 1 && (errors.Is(err, store.ErrNoMemory) || errors.As(err, new(*scripterr.Error))) {
				count = 1 // the page may have exceeded the script's memory
				continue
			}
			if err != nil {
				yield(item{}, err)
				return
			}
			size := 0
			for fields := range slices.Chunk(page[2:], 5) {
				size += len(fields[2])
				if !yield(parseItem(fields), nil) {
					return
				}
			}
			cursor, skip = page[0], page[1]
			if cursor == "" {
				return
			}
			if size < maxBytes/2 {
				count = min(2*count, maxBatch)
			}
		}
	}
}

// parseItem parses the five fields of a job in the result of pageScript.
func parseItem(fields []string) item {
	it := item{stored: parseRecord(fields[2], fields[3]), member: fields[1], lastError: fields[4]}
	if it.member == "" {
		it.member = fields[2]
	}
	it.due = time.UnixMilli(it.added)
	if score, err := strconv.ParseFloat(fields[0], 64); err == nil {
		it.due = time.UnixMilli(int64(max(min(score, 1<<53), 0)))
	}
	return it
}
