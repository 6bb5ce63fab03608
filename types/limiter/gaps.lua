-- Reads a key's state and maintains its gaps, which gaps.go describes. It follows state.lua, and is prepended to
-- refund.lua and claim.lua. A time is two numbers: Unix microseconds and a fraction.

local gapFormat = '>dddd'

local time = redis.pcall('TIME')
if time.err then
	return redis.error_reply('NOTIME Reside cannot call TIME') -- see command.NoTime
end

-- readState returns the current time, the time at which the bucket is full and its fraction, and the time of the last
-- write. It returns nil if the key does not hold a state.
local function readState(key, unit)
	local stored = redis.call('GET', key)
	if not stored then
		return nil
	end
	local writtenAt, debt, frac = decodeState(stored, unit)
	if not writtenAt then
		return nil
	end
	local now = math.max(time[1] * 1000000 + time[2], writtenAt)
	return now, writtenAt + debt, frac, writtenAt
end

local function before(a, aFrac, b, bFrac)
	return a < b or (a == b and aFrac < bFrac)
end

-- pruneGaps deletes the gaps that are in the past, or that end after the state and so belong to a deleted one.
local function pruneGaps(gaps, now, full)
	if redis.call('EXISTS', gaps) == 1 then
		redis.call('ZREMRANGEBYSCORE', gaps, '-inf', now - 1)
		redis.call('ZREMRANGEBYSCORE', gaps, full + 1, '+inf')
	end
end

-- addGap adds a gap. debt is the microseconds until the bucket is full, after which no gap is needed.
local function addGap(gaps, from, fromFrac, to, toFrac, debt)
	redis.call('ZADD', gaps, to, struct.pack(gapFormat, from, fromFrac, to, toFrac))
	redis.call('PEXPIRE', gaps, string.format('%d', debt / 1000 + 2))
end
