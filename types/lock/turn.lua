-- Takes a lock if it is the caller's turn, and otherwise adds the caller to the queue. It follows token.lua, and
-- turns.go describes the queue. Keys are rewritten only when they are about to expire, so most polls write nothing.
--
-- KEYS are the lock; the counter; the queue; the turn; the waiting flag; and the floor, in a local store.
--
-- ARGV is:
--   1   the lease's random value
--   2   the TTL in milliseconds
--   3   the caller's entry in the queue
--   4   1 if this is the waiter's first attempt
--   5   the microseconds for which the waiter has waited
--   6   the same for the next waiter of its process, or -1 if there is none
--   7   the poll interval in milliseconds
--   8   the channel
-- and optionally:
--   9   the length of the prefix
--   10  1 if KEYS end with the floor
--
-- The reply is the fencing token. If the lock was not taken, it is 0, or the negated number of milliseconds after which
-- the caller should try again.

local lock = KEYS[1]
local counter = KEYS[2]
local queue = KEYS[3]
local turn = KEYS[4]
local flag = KEYS[5]
local floor = KEYS[6]
local value = ARGV[1]
local ttl = ARGV[2]
local entry = ARGV[3]
local isNew = ARGV[4] == '1'
local age = tonumber(ARGV[5])
local nextAge = tonumber(ARGV[6])
local poll = math.max(tonumber(ARGV[7]), 250)
local channel = ARGV[8]
local prefixLength = ARGV[9]

local waitersTTL = 20 * poll
local refreshBelow = 3 * poll
local time = redis.pcall('TIME')
if time.err then
	return redis.error_reply('NOTIME Reside cannot call TIME') -- see command.NoTime
end
local now = time[1] * 1000000 + time[2]

local function firstEntry()
	return redis.call('ZRANGE', queue, 0, 0)[1]
end

-- gracePeriod returns the milliseconds within which an entry must take its turn.
local function gracePeriod(name)
	return tonumber(string.match(name, '^%d+'))
end

-- enroll adds or updates the caller's entry if necessary, and returns its score.
local function enroll()
	local score = tonumber(redis.call('ZSCORE', queue, entry))
	if isNew or not score then
		local least = score or 0
		if isNew and not score then
			-- A new entry is the last, even if the clock stands still or has gone back.
			local lastScore = tonumber(redis.call('ZRANGE', queue, -1, -1, 'WITHSCORES')[2])
			least = (lastScore or 0) + 1
		end
		score = math.max(now - age, least)
		redis.call('ZADD', queue, score, entry)
	end
	if redis.call('PTTL', queue) < refreshBelow then
		redis.call('PEXPIRE', queue, waitersTTL)
	end
	return score
end

-- checkTurn removes the first entry if it has missed its turn. It returns the entry that is then first, and the rest of
-- its grace period, or 0 if that has not begun.
local function checkTurn(oldHead)
	local head = firstEntry()
	if head == oldHead and head ~= entry then
		local since = tonumber(redis.call('GET', turn))
		if since and since <= now then
			local rest = gracePeriod(head) - math.floor((now - since) / 1000)
			if rest > 0 then
				return head, rest
			end
			redis.call('ZREM', queue, head)
			head = firstEntry()
		end
	end
	redis.call('DEL', turn)
	return head, 0
end

local oldHead = firstEntry()
local score = enroll()
local head, delay = checkTurn(oldHead)

if head == entry then
	-- The option GET makes SET fail if the key is not a string.
	local holder = redis.call('SET', lock, value, 'NX', 'GET', 'PX', ttl)
	if not holder then
		if nextAge < 0 then
			redis.call('ZREM', queue, entry)
		else
			redis.call('ZADD', queue, math.max(now - nextAge, score + 1), entry)
		end
		return issueToken(now, counter, floor, prefixLength)
	end
elseif delay == 0 and redis.call('EXISTS', lock) == 0 then
	-- Another process could take the lock, so its grace period begins.
	delay = gracePeriod(head)
	redis.call('SET', turn, now, 'PX', delay + waitersTTL)
	if head ~= oldHead then
		redis.pcall('PUBLISH', channel, lock)
	end
end

if redis.call('PTTL', flag) < refreshBelow then
	redis.call('SET', flag, '1', 'PX', waitersTTL)
end
return -delay
