package limiter

import (
	"context"

	"github.com/residedb/reside/internal/bridge/scriptrun"
	"github.com/residedb/reside/internal/cluster"
	"github.com/residedb/reside/types"
)

// Each grant of tokens occupies a range of time, from the moment at which the bucket would have been full without it to
// the moment at which it is full with it. The limit holds as long as these ranges do not overlap, and each caller
// proceeds neither after the start of its range, nor more than the duration of the burst before its end.
//
// The state of a key records only the end of the last range. If another range is canceled, the debt cannot be reduced,
// because new ranges would overlap those of later waiters. The range becomes a gap instead. Waiters move into gaps, and
// a gap that reaches the end of the last range is deducted from the debt.
//
// A key's gaps are a sorted set, scored by their ends. A member is four big-endian doubles: the start and the end, each
// in Unix microseconds and a fraction. Adjacent gaps are merged. Losing the set only wastes tokens.

// gapsPrelude begins the scripts whose KEYS are a state and its gaps. It returns if there is no state, and deletes the
// gaps that are in the past, or that end after the state and so belong to a deleted one.
const gapsPrelude = `
local state = redis.call('GET', KEYS[1])
if not state or #state ~= 26 then
	return ''
end
local magic, at, debt, fullFrac = struct.unpack('<Hddd', state)
if magic ~= 0xB7C1 then
	return ''
end
local time = redis.call('TIME')
local now, full = math.max(time[1] * 1000000 + time[2], at), at + debt
local function before(a, aFrac, b, bFrac)
	return a < b or a == b and aFrac < bFrac
end
local function addGap(from, fromFrac, to, toFrac)
	redis.call('ZADD', KEYS[2], to, struct.pack('>dddd', from, fromFrac, to, toFrac))
	redis.call('PEXPIRE', KEYS[2], string.format('%d', (full - now) / 1000 + 2))
end
if redis.call('EXISTS', KEYS[2]) == 1 then
	redis.call('ZREMRANGEBYSCORE', KEYS[2], '-inf', now - 1)
	redis.call('ZREMRANGEBYSCORE', KEYS[2], full + 1, '+inf')
end
`

// refundScript frees the range in ARGV[1].
var refundScript = scriptrun.New(gapsPrelude + `
local from, fromFrac, to, toFrac = struct.unpack('<dddd', ARGV[1])
if to < now or before(full, fullFrac, to, toFrac) then
	return ''
end
local neighbors = redis.call('ZRANGEBYSCORE', KEYS[2], from, to)
neighbors[#neighbors + 1] = redis.call('ZRANGEBYSCORE', KEYS[2], to + 1, '+inf', 'LIMIT', 0, 1)[1]
for _, gap in ipairs(neighbors) do
	local a, aFrac, b, bFrac = struct.unpack('>dddd', gap)
	if b == from and bFrac == fromFrac then
		from, fromFrac = a, aFrac
		redis.call('ZREM', KEYS[2], gap)
	elseif a == to and aFrac == toFrac then
		to, toFrac = b, bFrac
		redis.call('ZREM', KEYS[2], gap)
	end
end
if before(to, toFrac, full, fullFrac) then
	addGap(from, fromFrac, to, toFrac)
elseif from < now then
	redis.call('DEL', KEYS[1])
else
	state = struct.pack('<Hddd', magic, at, from - at, fromFrac)
	redis.call('SET', KEYS[1], state, 'PX', string.format('%d', (from - now) / 1000 + 2))
end
return ''`)

// claimScript takes a range from the first gap that has room for it. ARGV[1] holds its cost, the denominator of
// fractions, and the time before which it must start. The script returns the state that takeScript would return for
// that range, or the empty string. It examines only the first gaps, so that it takes constant time.
var claimScript = scriptrun.New(gapsPrelude + `
local cost, costFrac, denom, latest = struct.unpack('<dddd', ARGV[1])
for _, gap in ipairs(redis.call('ZRANGE', KEYS[2], 0, 15)) do
	local from, fromFrac, to, toFrac = struct.unpack('>dddd', gap)
	if from < now then
		from, fromFrac = now, 0
	end
	local rest, restFrac = from + cost, fromFrac + costFrac
	if restFrac >= denom then
		rest, restFrac = rest + 1, restFrac - denom
	end
	if from < latest and not before(to, toFrac, rest, restFrac) then
		redis.call('ZREM', KEYS[2], gap)
		if before(rest, restFrac, to, toFrac) then
			addGap(rest, restFrac, to, toFrac)
		end
		return struct.pack('<Hddd', magic, now, rest - now, restFrac)
	end
end
return ''`)

// gapKeys returns the KEYS of the scripts above.
func (l *Limiter) gapKeys(key string) []string {
	return []string{l.prefix + key, cluster.Sibling(l.prefix+key, ":canceled")}
}

// full returns the time at which the bucket is full, in Unix microseconds without the fraction.
func (s state) full() int64 { return s.at + s.debt.micros }

// refund returns the tokens of r, which must have been granted and not used.
func (l *Limiter) refund(ctx context.Context, key string, r reservation) error {
	if r.before == r.after {
		return nil
	}
	args := pack(nil, r.before.full(), r.before.debt.frac, r.after.full(), r.after.debt.frac)
	_, err := scriptrun.Run[string](ctx, l.store, refundScript, l.gapKeys(key), args)
	return err
}

// claim reserves tokens that canceled waiters have returned, if they are available earlier than those of r. If r was
// denied, they must also be available within w.maxDelay. The result is not granted if there are no such tokens.
func (w waiter) claim(ctx context.Context, r reservation) (reservation, error) {
	cost := w.interval.times(w.tokens)
	slack := w.interval.times(w.burst - w.tokens)
	latest := r.before.full()
	if !r.granted {
		latest = r.before.at + slack.micros + w.maxDelay.Microseconds()
	}
	args := pack(nil, cost.micros, cost.frac, int64(w.interval.denom), latest)
	reply, err := scriptrun.Run[string](ctx, w.store, claimScript, w.gapKeys(w.key), args)
	if err != nil || reply == "" {
		return reservation{}, err
	}
	after, ok := decodeValid([]byte(reply))
	if !ok {
		return reservation{}, types.ErrDecode
	}
	before := state{after.at, w.interval.subtract(after.debt, cost)}
	return reservation{true, before.debt.minus(slack), before, after}, nil
}
