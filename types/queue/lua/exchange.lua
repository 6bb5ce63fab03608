-- Does all the work of a pool: it applies actions to the pool's leases, and then claims jobs. The types request and
-- response in request.go describe the arguments and the reply.
--
-- The script is safe to repeat. A lease's name is never reused, so an action on a lease that has ended has no effect.

local lostPrefix, scan, repair, limitedFirst, expiredBy = unpack(ARGV, 4, 8)

-- Four lists follow, after the lengths of the first three. They hold the arguments of acknowledge,
-- acknowledgeWithMetadata, renew and finish.
local acks, metadataAcks, renewals = unpack(ARGV, 9, 11)
local firstAck = 12
local firstMetadataAck = firstAck + acks
local firstRenewal = firstMetadataAck + metadataAcks
local firstAction = firstRenewal + renewals
local hasActions = firstAction <= #ARGV

-- The store rejects this write, which changes nothing, if it is full. It would accept it after a deletion.
local full = hasActions and type(redis.pcall('ZADD', leases, 'XX', '0', '')) == 'table'

-- renew extends a lease, or restores a missing one. It reports whether the job is still running under that name.
local function renew(name)
	call('ZREM', leases, name)
	if call('HEXISTS', running, name) == 0 then
		return false
	end
	call('ZADD', leases, expiry, name)
	return true
end

-- bury makes a job a dead letter. header is the start of its record, and lastError is quoted.
local function bury(id, metadata, lastError, header, value)
	forget(id)
	-- A job that was added twice can also fail twice, but an ID has only one dead letter. If an ACL denies this
	-- command, the script must continue, or the job would be lost.
	redis.pcall('ZREMRANGEBYLEX', dead, '[' .. id .. ' ', '(' .. id .. '!')
	if full then
		lastError = shorten(lastError)
	end
	call('ZADD', dead, '0', header .. now .. ' ' .. lastError .. '\n' .. value)
	if metadata ~= '' then
		call('HSET', deadmeta, id, metadata)
	end
end

-- retry schedules a job. If metadata or lastError is empty, the job keeps what it has.
local function retry(id, metadata, lastError, record, delay)
	if lastError == '' then
		lastError = call('HGET', meta, id .. ' error') or ''
	end
	if full then
		-- The job needs more memory than it did in the ready list. Dropping errors makes up for that. If only one
		-- were dropped, the next retry's error would fill the store again.
		lastError = ''
		call('ZREMRANGEBYRANK', errors, '-64', '-1')
	end
	schedule(record, now + delay, lastError)
	call('HDEL', meta, id .. ' error')
	if metadata ~= '' then
		call('HSET', meta, id, metadata)
	end
end

-- finish retries, releases or buries a job, and reports whether its lease existed. header and value are empty unless
-- the job needs a new record.
local function finish(name, action, id, delay, metadata, lastError, header, value)
	local unchanged = header == '' and call('HGET', running, name)
	call('ZREM', leases, name)
	if call('HDEL', running, name) == 0 then
		return false
	end
	if action == 'bury' then
		bury(id, metadata, lastError, header, value)
	else
		retry(id, metadata, lastError, unchanged or header .. value, delay)
	end
	return true
end

-- reclaim returns the jobs that a failed call has claimed to the pool, and reports whether there are any. Those that
-- are not among the newest leases expire instead. A pool that wants no jobs is shutting down, and releases all of them.
local function reclaim()
	local found = 0
	for _, name in ipairs(call('ZREVRANGE', leases, '0', '9999')) do
		if string.sub(name, 1, #lostPrefix) == lostPrefix and renew(name) then
			report({'claimed', name, call('HGET', running, name)}, true)
			found = found + 1
			if found == wanted then
				break
			end
		end
	end
	return found > 0
end

-- takeOverExpired gives the pool the jobs whose leases have expired. It decides on them as after any failed attempt.
local function takeOverExpired()
	local cutoff = math.min(now, tonumber(expiredBy))
	for i, old in ipairs(call('ZRANGEBYSCORE', leases, '-inf', cutoff, 'LIMIT', '0', '256')) do
		local record = call('HGET', running, old)
		call('ZREM', leases, old)
		if record then
			local name = 'x' .. prefix .. i
			call('HDEL', running, old)
			call('HSET', running, name, record)
			call('ZADD', leases, expiry, name)
			report({'expired', name, record}, true)
			replySize = replySize + #record
		end
		if replySize >= maxBytes then
			break
		end
	end
end

-- repairOrphans finds the jobs that would never run because a key was evicted, or was changed by other means.
local function repairOrphans()
	-- The job's worker may be alive, so it gets the time for a heartbeat.
	for _, name in ipairs(unleased()) do
		renew(name)
	end

	for _ = 1, 256 do
		local record = firstBetween(scheduled, heldScore, heldScore)
		local uniqueID = record and uniqueIDOf(metadataOf(idOf(record)))
		if not record or readUnique(uniqueID).nextID == idOf(record) then
			break
		end
		unhold(record, uniqueID, now)
	end

	-- There can be many rate limits, so each call checks that of one job, which the time selects.
	local limited = call('ZCOUNT', scheduled, '(' .. heldScore, '(+inf')
	if limited > 0 then
		local random = tonumber(string.sub(redis.sha1hex(tostring(now)), 1, 7), 16)
		local rank = call('ZCOUNT', scheduled, '-inf', heldScore) + random % limited
		local _, score = unpack(call('ZRANGE', scheduled, rank, rank, 'WITHSCORES'))
		local limit = string.format('%.0f', score)
		if not call('ZSCORE', limits, limit) then
			call('ZREM', limits, limit) -- for a full store
			call('ZADD', limits, now, limit)
		end
	end
end

-- addWaits tells the pool when the next job is due and when the next lease expires.
local function addWaits(nextDue, nextExpiry)
	local function waitFor(at)
		return math.ceil(math.max(0, math.min(at - now, 3600000)))
	end
	table.insert(reply, {'scanned', now, 'untilDue', waitFor(nextDue), 'untilExpiry', waitFor(nextExpiry)})
end

local function scanAndClaim()
	if repair == '1' then
		repairOrphans()
	end
	takeOverExpired()
	if replySize < maxBytes then
		local hasMetadata = call('EXISTS', meta, errors) > 0
		claim(hasMetadata, jobSource(limitedFirst == '1', hasMetadata))
	end
	-- After large jobs, reading another record could exceed the script's memory.
	if dueLeft > 0 or replySize >= maxBytes then
		addWaits(now, math.huge)
	else
		addWaits(math.min(firstScore(scheduled), firstScore(limits)), firstScore(leases))
	end
end

if full then
	table.insert(reply, {'full', true})
end
acknowledge(firstAck, firstMetadataAck - 1)
acknowledgeWithMetadata(firstMetadataAck, firstRenewal - 1)
for i = firstRenewal, firstAction - 1 do
	if not renew(ARGV[i]) then
		table.insert(reply, {'lost', ARGV[i]})
	end
end
for i = firstAction, #ARGV, 8 do
	if not finish(unpack(ARGV, i, i + 7)) then
		table.insert(reply, {'lost', ARGV[i]})
	end
end

local reclaimed = lostPrefix ~= '' and reclaim()
if not reclaimed and wanted > 0 then
	if call('EXISTS', paused) == 1 then
		table.insert(reply, {'drained', true})
		addWaits(math.huge, math.huge)
	elseif scan == '1' then
		scanAndClaim()
	else
		claim(call('EXISTS', meta) == 1, popReady)
	end
end
if scan == '1' or hasActions then
	tidy()
end
return reply
