-- Resets the TTL of a lock.
--
-- KEYS is the lock. ARGV is the lease's random value and the TTL in milliseconds.
--
-- The reply is 1, or 0 if the lock does not have that value.

local lock = KEYS[1]
local value = ARGV[1]
local ttl = ARGV[2]

-- A key of another type is a lost lock too, so GET must not raise its error.
if redis.pcall('GET', lock) ~= value then
	return 0
end
return redis.call('PEXPIRE', lock, ttl)
