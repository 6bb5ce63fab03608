-- This file has the functions that search the keys.

local function metadataOf(id)
	return call('HGET', meta, id) or ''
end

-- limitOf returns the score, rate, period and burst of the rate limit in a job's metadata, or nil.
local function limitOf(metadata)
	return string.match('&' .. metadata, '&limit=(%d+),([1-9]%d*),(%d+),([1-9]%d*)')
end

-- readUnique returns the entry of a unique ID. Missing parts are empty.
local function readUnique(uniqueID)
	local text = uniqueID and call('HGET', unique, uniqueID) or ''
	local holder, location, nextID, nextDue = string.match(text, '^([^ ]*) ?([^ ]*) ?([^ ]*) ?(%d*)')
	return {holder = holder, location = location, nextID = nextID, nextDue = nextDue}
end

-- firstScore returns the lowest score of a sorted set, or infinity.
local function firstScore(key)
	local _, score = unpack(call('ZRANGE', key, '0', '0', 'WITHSCORES'))
	return tonumber(score or math.huge)
end

-- addedAt returns the time at which the job with a record was added, or infinity if the record is empty or corrupt.
local function addedAt(record)
	return tonumber(string.match(record, '^[^ ]+ %d+ (%d+) ') or math.huge)
end

-- firstAdded returns the time at which the first job of the ready list was added, or infinity.
local function firstAdded()
	return addedAt(call('LINDEX', ready, '0') or '')
end

-- firstBetween returns the first member of a sorted set in a range of scores, and its score.
local function firstBetween(key, min, max)
	return unpack(call('ZRANGEBYSCORE', key, min, max, 'WITHSCORES', 'LIMIT', '0', '1'))
end

-- startOf returns enough of a member of a sorted set to tell it from its neighbors.
local function startOf(member)
	return string.sub(member, 1, 64)
end

-- precedes compares two strings as a sorted set does. The operator < depends on the server's locale.
local function precedes(a, b)
	for i = 1, math.min(#a, #b) do
		local difference = string.byte(a, i) - string.byte(b, i)
		if difference ~= 0 then
			return difference < 0
		end
	end
	return #a < #b
end

-- rankAfter returns the rank of the first member that follows the given score and start of a member, which need not
-- exist. Any number of members can have one score, so it uses a binary search.
local function rankAfter(key, score, start)
	local low = call('ZCOUNT', key, '-inf', '(' .. score)
	local high = call('ZCOUNT', key, '-inf', score)
	while low < high do
		local middle = math.floor((low + high) / 2)
		if precedes(start, startOf(call('ZRANGE', key, middle, middle)[1])) then
			high = middle
		else
			low = middle + 1
		end
	end
	return low
end

-- findMember returns the member of a sorted set that has the given score and ID, or nil.
local function findMember(key, score, id)
	local member = firstBetween(key, score, score)
	if member and idOf(member) ~= id then
		local rank = rankAfter(key, score, id)
		member = call('ZRANGE', key, rank, rank)[1]
	end
	if member and idOf(member) == id then
		return member
	end
	return nil
end

-- walk calls visit with each element of the ready list or a sorted set and its index, from first to last in steps of 1
-- or -1, until visit returns true. It returns the index after that of the last call. visit must not change the key.
--
-- Elements can be large, so walk reads one at first, and up to maxChunk at once for as long as they are small.
local function walk(key, first, last, step, maxChunk, visit)
	local command = key == ready and 'LRANGE' or 'ZRANGE'
	local index = first
	local count = 1
	while (last - index) * step >= 0 do
		count = math.min(count, math.abs(last - index) + 1)
		local low = step == 1 and index or index - count + 1
		local chunk = call(command, key, low, low + count - 1)
		local size = 0
		for _ = 1, count do
			local element = chunk[index - low + 1]
			local stop = visit(element, index)
			index = index + step
			if stop then
				return index
			end
			size = size + #element
		end
		if size < maxBytes / 2 then
			count = math.min(2 * count, tonumber(maxChunk))
		end
	end
	return index
end

-- spend accounts for an element that a search has read, and reports whether the script must return, so that other
-- clients do not wait long. A script reads up to 20,000 small elements or 20 MB.
local spent = 0
local function spend(element)
	spent = spent + math.max(1, #element / 1000)
	return spent >= 20000
end

-- unleased returns the names of the running jobs that have no lease, as after Redis has evicted that key.
local function unleased()
	local names = {}
	if call('HLEN', running) > call('ZCARD', leases) then
		for _, name in ipairs(call('HKEYS', running)) do
			if not call('ZSCORE', leases, name) then
				table.insert(names, name)
			end
		end
	end
	return names
end

-- letterOf returns the dead letter with the given ID, or nil.
local function letterOf(id)
	local letter = call('ZRANGEBYLEX', dead, '[' .. id, '(' .. id .. '!', 'LIMIT', '0', '1')[1]
	if letter and idOf(letter) == id then
		return letter
	end
	return nil
end

-- timesOf returns the times at which a dead letter's job was added and has failed. They are nil if it is corrupt.
local function timesOf(letter)
	local added, failed = string.match(letter, '^[^ ]* ?%d* ?(%d*) ?(%d*)')
	return tonumber(added), tonumber(failed)
end
