-- Takes a lock if it is free. It follows token.lua.
--
-- KEYS are the lock; the counter; the queue, if waiters go first; and the floor, in a local store.
--
-- ARGV is the lease's random value and the TTL in milliseconds, and optionally:
--   3  the length of the prefix
--   4  1 if KEYS end with the floor
--
-- The reply is the fencing token, or 0 if the lock was not taken.

local lock = KEYS[1]
local counter = KEYS[2]
local queue = KEYS[3]
local value = ARGV[1]
local ttl = ARGV[2]
local prefixLength = ARGV[3]
local hasFloor = ARGV[4] == '1'

local floor
if hasFloor then
	floor = KEYS[#KEYS]
	if #KEYS == 3 then
		queue = nil
	end
end

if queue and redis.call('EXISTS', queue) == 1 then
	return 0
end

-- The option GET makes SET fail if the key is not a string.
local holder = redis.call('SET', lock, value, 'NX', 'GET', 'PX', ttl)
if holder then
	return 0
end

-- The time is read last, so that a failed attempt does not pay for it.
local time = redis.pcall('TIME')
if time.err then
	redis.call('DEL', lock)
	return redis.error_reply('NOTIME Reside cannot call TIME') -- see command.NoTime
end
return issueToken(time[1] * 1000000 + time[2], counter, floor, prefixLength)
