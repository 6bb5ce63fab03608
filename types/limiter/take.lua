-- Adds a cost to the debt of a key, unless the debt exceeds a maximum. It follows state.lua, and gcra.go describes the
-- arithmetic. request.decide must give the same results.
--
-- KEYS is the state.
--
-- ARGV[1] is eight doubles: the cost and the maximum, each in microseconds and a fraction, the denominator of fractions,
-- and the three numbers of a layout.
--
-- The reply is the resulting state, with or without a limit. It begins with 0 instead of the magic number if the cost was
-- not added.

local key = KEYS[1]
local cost, costFrac, max, maxFrac, denom, unit, capacity, interval = struct.unpack('<dddddddd', ARGV[1])

local time = redis.pcall('TIME')
if time.err then
	return redis.error_reply('NOTIME Reside cannot call TIME') -- see command.NoTime
end
local now = time[1] * 1000000 + time[2]

local writtenAt = now
local debt, frac = 0, 0
local converted
local stored = redis.call('GET', key)
if stored then
	local oldInterval, hadWaiters
	writtenAt, debt, frac, oldInterval, hadWaiters = decodeState(stored, unit)
	if not writtenAt then
		return redis.error_reply('ERR the key holds a string that is not the state of a limiter')
	end

	if not oldInterval then
		-- A debt above the capacity comes from waiters or from a lower limit. It is taken for the second if the caller
		-- would have to wait a minute longer than it is willing to.
		if debt > max + cost + 60000000 then
			converted = capacity
		end
	elseif oldInterval ~= interval then
		-- The same number of tokens is missing. The last factor keeps the intervals' rounding errors from adding one.
		converted = math.floor(debt * interval / oldInterval * (1 - 2 ^ -22))

		-- Sleeping waiters proceed at their old times, so at most the old debt remains reserved for them.
		converted = math.min(converted, hadWaiters and capacity + debt or capacity)
	elseif debt > capacity and not hadWaiters then -- the burst has been lowered
		converted = capacity
	end
	if converted then
		debt = converted
		frac = 0
	end

	if now > writtenAt then
		debt = debt - (now - writtenAt)
	elseif time[3] and writtenAt - now < time[3] then
		-- The substitute for TIME has this resolution. The clock has not gone back: another client has read it exactly.
		now = writtenAt
	end
	if debt < 0 then
		debt = 0
		frac = 0
	elseif frac >= denom then -- the fraction is that of another limit
		debt = debt + 1
		frac = 0
	end
end

local granted = debt < max or (debt == max and frac <= maxFrac)
if granted then
	debt = debt + cost
	frac = frac + costFrac
	if frac >= denom then
		debt = debt + 1
		frac = frac - denom
	end
end
frac = frac - frac % unit

-- Even a denial writes after the clock has gone back, so that the debt decreases from now on, and after the limit has
-- changed, so that the key does not expire too early.
local charged = granted and cost + costFrac > 0
if charged or now < writtenAt or converted then
	local state = encodeState(now, debt, frac, unit, capacity, interval)
	local ttl = string.format('%d', debt / 1000 + 2)
	redis.call('SET', key, state, 'PX', ttl)
	if granted then
		return state
	end
end
return struct.pack(replyFormat, granted and magic or 0, now, debt, frac)
