package queue

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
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

// trimDeadScript takes the start of a lexicographical range, MaxDead and MaxDeadAge. It deletes a batch of dead letters
// that exceed them, and returns their number and the start of the next batch, if any. The letters are sorted by the
// time added, which precedes the time failed.
var trimDeadScript = script.New[[]string](luaStart + `
local from, excess, cutoff = ARGV[1], ARGV[2] ~= '0' and call('ZCARD', dead) - ARGV[2] or 0, now - ARGV[3]
local deleted, size = 0, 0
for _ = 1, 256 do
	if excess > 0 then from = '-' elseif ARGV[3] == '0' then return {deleted} end
	local letter = call('ZRANGEBYLEX', dead, from, '+', 'LIMIT', '0', '1')[1]
	if not letter then return {deleted} end
	local id, added, failed = string.match(letter, '^([^ ]*) ?%d* ?(%d*) ?(%d*)')
	if excess > 0 or (tonumber(failed) or now) <= cutoff then
		call('ZREM', dead, letter)
		call('HDEL', deadmeta, id)
		deleted, excess = deleted + 1, excess - 1
	elseif (tonumber(added) or 0) > cutoff then
		return {deleted}
	end
	from, size = '[' .. id .. '!', size + #letter
	if size >= maxBytes then break end
end
return {deleted, from}`)

// shortenDeadScript takes the start of a lexicographical range and a count. It shortens the errors of that many dead
// letters, looking at one batch at most, and returns the start of the rest. It skips letters with large values.
var shortenDeadScript = script.New[string](luaStart + luaShorten + `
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
func (p *pool[T]) sweep(ctx context.Context) {
	o, shortenFrom := p.q.opts, "-"
	timer := alarm{clock: p.clock, rang: make(chan struct{}, 1)}
	defer timer.stop()
	for sweepAt := p.clock.Now(); ; {
		var age time.Duration
		if now := p.clock.Now(); o.MaxDeadAge > 0 && !now.Before(sweepAt) {
			age, sweepAt = o.MaxDeadAge, now.Add(max(min(o.MaxDeadAge, sweepInterval), time.Second))
		}
		err := p.q.trimDead(ctx, age)
		if n := p.janitor.debt.Swap(0); n > 0 && err == nil {
			var next string
			if next, err = shortenDeadScript.Run(ctx, p.q.store, p.q.keys, shortenFrom, n); err == nil {
				shortenFrom = next
			}
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrClosed) {
			p.q.reportStore("limit dead letters", err)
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

// trimDead deletes the dead letters beyond Options.MaxDead and, unless age is zero, those that are that old.
func (q *Queue[T]) trimDead(ctx context.Context, age time.Duration) error {
	if q.opts.MaxDead == 0 && age == 0 {
		return nil
	}
	for from := "-"; ; {
		reply, err := runRepeatable(ctx, q.store, trimDeadScript, q.keys, from, q.opts.MaxDead, millis(age))
		if err != nil {
			return err
		}
		if n, _ := strconv.Atoi(reply[0]); n > 0 {
			q.log(slog.LevelInfo, "dead letters deleted by MaxDead or MaxDeadAge", "count", n)
		}
		if len(reply) == 1 {
			return nil
		}
		from = reply[1]
	}
}
