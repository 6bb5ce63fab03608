-- Deletes a lock, and wakes its waiters. Lock.freeLocally must give the same results.
--
-- KEYS are the lock and the waiting flag. ARGV is the lease's random value, and the channel if it has a prefix.
--
-- The reply is 1, or 0 if the lock does not have that value.

local lock = KEYS[1]
local flag = KEYS[2]
local value = ARGV[1]
local channel = ARGV[2] or 'reside:lock:released'

-- A key of another type is a lost lock too, so GET must not raise its error.
if redis.pcall('GET', lock) ~= value then
	return 0
end

-- A cluster sends each message to all nodes, so only a lock with waiters publishes. An ACL may deny the channel.
local hadWaiters = redis.call('DEL', lock, flag) == 2
if hadWaiters then
	redis.pcall('PUBLISH', channel, lock)
end
return 1
