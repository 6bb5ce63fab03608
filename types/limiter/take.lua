-- Adds a cost to the debt of a key, unless the debt exceeds a maximum. gcra.go describes the state and the arithmetic.
-- request.decide must give the same results.
--
-- KEYS is the state.
--
-- ARGV[1] is five doubles: the cost and the maximum, each in microseconds and a fraction, and the denominator of
-- fractions.
--
-- The reply is the resulting state. It begins with 0 instead of the magic number if the cost was not added.

local magic = 0xB7C1
local stateFormat = '<Hddd'
local stateSize = 26

local key = KEYS[1]
local cost, costFrac, max, maxFrac, denom = struct.unpack('<ddddd', ARGV[1])

local time = redis.pcall('TIME')
if time.err then
	return redis.error_reply('NOTIME Reside cannot call TIME') -- see command.NoTime
end
local now = time[1] * 1000000 + time[2]

local writtenAt = now
local debt, frac = 0, 0
local stored = redis.call('GET', key)
if stored then
	local storedMagic
	if #stored == stateSize then
		storedMagic, writtenAt, debt, frac = struct.unpack(stateFormat, stored)
	end
	if storedMagic ~= magic then
		return redis.error_reply('ERR the key holds a string that is not the state of a limiter')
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
	elseif frac >= denom then -- the limit has changed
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

-- After the clock has gone back, even a denial writes, so that the debt decreases from now on.
local charged = granted and cost + costFrac > 0
if charged or now < writtenAt then
	local state = struct.pack(stateFormat, magic, now, debt, frac)
	local ttl = string.format('%d', debt / 1000 + 2)
	redis.call('SET', key, state, 'PX', ttl)
	if granted then
		return state
	end
end
return struct.pack(stateFormat, granted and magic or 0, now, debt, frac)
