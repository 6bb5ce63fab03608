-- Removes an entry from a lock's queue. If it was that entry's turn, it wakes the other waiters.
--
-- KEYS are the lock, the queue and the turn. ARGV is the entry and the channel. The reply is 0.

local lock = KEYS[1]
local queue = KEYS[2]
local turn = KEYS[3]
local entry = ARGV[1]
local channel = ARGV[2]

local head = redis.call('ZRANGE', queue, 0, 0)[1]
redis.call('ZREM', queue, entry)
if head == entry then
	redis.call('DEL', turn)
	if redis.call('EXISTS', lock) == 0 and redis.call('EXISTS', queue) == 1 then
		redis.pcall('PUBLISH', channel, lock)
	end
end
return 0
