-- Adds a cost to the debt of a key, unless the debt exceeds a maximum. It follows debt.lua, and gcra.go describes the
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

local now, debt, frac, outdated = readDebt(key, max + cost, denom, unit, capacity, interval)
if not now then
	return redis.error_reply(notAState)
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

local charged = granted and cost + costFrac > 0
if charged or outdated then
	local state = encodeState(now, debt, frac, unit, capacity, interval)
	local ttl = string.format('%d', debt / 1000 + 2)
	redis.call('SET', key, state, 'PX', ttl)
	if granted then
		return state
	end
end
return struct.pack(replyFormat, granted and magic or 0, now, debt, frac)
