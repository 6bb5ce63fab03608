package queue

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/bridge/scriptrun"
	"github.com/residedb/reside/store"
)

// This file limits the memory of dead letters.

// sweepInterval is how often a pool applies Options.MaxDeadAge, unless that is shorter.
const sweepInterval = time.Minute

// A job needs more memory as a dead letter than in the ready list. In a full store, shorter errors make up for that.
const (
	shortErrorText   = 64               // the bytes of an error that are retained; luaShorten repeats it
	shortenPerLetter = 8                // the older errors that are shortened for each new dead letter
	fullPeriod       = 10 * time.Minute // how long new errors are short after the store was last full
)

// limitDeadScript takes the start of a lexicographical range and MaxDead, and deletes a batch of the dead letters over
// that limit. It returns their number, and the start of the next batch if there is one. The letters are sorted by the
// time added, so it chooses among the first 256 those that failed first.
var limitDeadScript = scriptrun.New(luaStart + `
local excess, ids, failed, from, size = call('ZCARD', dead) - ARGV[2], {}, {}, ARGV[1], 0
while excess > 0 and #ids < 256 and size < maxBytes do
	local letter = call('ZRANGEBYLEX', dead, from, '+', 'LIMIT', '0', '1')[1]
	if not letter then break end
	local id, at = string.match(letter, '^([^ ]*) ?%d* ?%d* ?(%d*)')
	ids[#ids + 1], failed[id], from, size = id, tonumber(at) or 0, '[' .. id .. '!', size + #letter
end
table.sort(ids, function(a, b) return failed[a] < failed[b] or failed[a] == failed[b] and a < b end)
local deleted = 0
for i = 1, math.min(excess, math.ceil(#ids / 2)) do
	deleted = deleted + call('ZREMRANGEBYLEX', dead, '[' .. ids[i], '(' .. ids[i] .. '!')
	call('HDEL', deadmeta, ids[i])
end
return {deleted, deleted > 0 and deleted < excess and '-' or nil}`)

// expireDeadScript is like limitDeadScript, but takes MaxDeadAge. A letter's time added precedes its time failed, so
// the search ends at the first that was added later.
var expireDeadScript = scriptrun.New(luaStart + `
local from, cutoff, deleted, size = ARGV[1], now - ARGV[2], 0, 0
for _ = 1, 256 do
	local letter = call('ZRANGEBYLEX', dead, from, '+', 'LIMIT', '0', '1')[1]
	if not letter then return {deleted} end
	local id, added, failed = string.match(letter, '^([^ ]*) ?%d* ?(%d*) ?(%d*)')
	if (tonumber(failed) or now) <= cutoff then
		deleted = deleted + call('ZREM', dead, letter)
		call('HDEL', deadmeta, id)
	elseif (tonumber(added) or 0) > cutoff then
		return {deleted}
	end
	from, size = '[' .. id .. '!', size + #letter
	if size >= maxBytes then break end
end
return {deleted, from}`)

// shortenDeadScript takes the start of a lexicographical range and a count. It shortens the errors of that many dead
// letters, looking at one batch at most, and returns the start of the rest. It skips letters with large values.
var shortenDeadScript = scriptrun.New(luaStart + luaShorten + `
local from, wanted, size = ARGV[1], ARGV[2] + 0, 0
for _ = 1, math.min(4 * wanted, 4096) do
	local letter = call('ZRANGEBYLEX', dead, from, '+', 'LIMIT', '0', '1')[1]
	if not letter then return '-' end
	local header, text, value = string.match(letter, '^([^ ]+ %d+ %d+ %d+ )([^\n]*)()')
	if header and #letter < 65536 and shorten(text) ~= text then
		call('ZREM', dead, letter)
		call('ZADD', dead, '0', header .. shorten(text) .. string.sub(letter, value))
		wanted = wanted - 1
	end
	from, size = '[' .. string.match(letter, '^[^ ]*') .. '!', size + #letter
	if wanted == 0 or size >= maxBytes then break end
end
return from`)

// A janitor applies the limits on dead letters for a pool, in its own goroutine, so that heartbeats do not wait for it.
type janitor struct {
	buried chan struct{} // signals new dead letters
	debt   atomic.Int64  // the number of errors to shorten
}

// sweep runs the pool's janitor until ctx is done.
func (p *pool) sweep(ctx context.Context) {
	o := p.queue.opts
	shortenFrom := "-"
	timer := alarm{clock: p.clock, rang: make(chan struct{}, 1)}
	defer timer.stop()
	sweepAt := p.clock.Now()
	for {
		var age time.Duration
		if now := p.clock.Now(); o.MaxDeadAge > 0 && !now.Before(sweepAt) {
			age = o.MaxDeadAge
			sweepAt = now.Add(max(min(o.MaxDeadAge, sweepInterval), time.Second))
		}
		err := cmp.Or(p.queue.trimDead(ctx, expireDeadScript, "MaxDeadAge", millis(age)),
			p.queue.trimDead(ctx, limitDeadScript, "MaxDead", int64(o.MaxDead)))
		if n := p.janitor.debt.Swap(0); n > 0 && err == nil {
			var next string
			if next, err = scriptrun.Run[string](ctx, p.queue.store, shortenDeadScript, p.queue.keys, shortenFrom, n); err == nil {
				shortenFrom = next
			}
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrClosed) {
			p.queue.reportStore("limit dead letters", err)
		}
		if o.MaxDeadAge > 0 {
			timer.set(sweepAt)
		}
		select {
		case <-p.janitor.buried:
		case <-timer.rang:
		case <-ctx.Done():
			return
		}
	}
}

// trimDead runs limitDeadScript or expireDeadScript to the end, unless limit is zero.
func (q *queue) trimDead(ctx context.Context, code *scriptrun.Script, option string, limit int64) error {
	if limit <= 0 {
		return nil
	}
	from := "-"
	for {
		reply, err := runRepeatable[[]string](ctx, q.store, code, q.keys, from, limit)
		if err != nil {
			return err
		}
		if n, _ := strconv.Atoi(reply[0]); n > 0 {
			q.log(slog.LevelInfo, "dead letters deleted", "option", option, "count", n)
		}
		if len(reply) == 1 {
			break
		}
		from = reply[1]
	}
	return nil
}
