-- This file has the functions that move and delete jobs.

-- notify sends a message to the workers. If an ACL denies it, they poll.
local function notify(message)
	redis.pcall('PUBLISH', ready, message)
end

-- putScheduled stores a record with the given score, and notes its location. See cancel.lua for the field.
local function putScheduled(record, score)
	local id = idOf(record)
	call('ZADD', scheduled, score, record)
	local metadata, searched = unpack(call('HMGET', meta, id, id .. ' location'))
	local uniqueID = metadata and uniqueIDOf(metadata)
	local entry = uniqueID and relocate(call('HGET', unique, uniqueID), id, score)
	if entry then
		call('HSET', unique, uniqueID, entry)
	end
	if searched then
		call('HSET', meta, id .. ' location', score)
	end
end

-- schedule makes a job wait until it is due. lastError may be empty.
local function schedule(record, due, lastError)
	putScheduled(record, due)
	if lastError ~= '' then
		call('ZADD', errors, due, idOf(record) .. ' ' .. lastError)
	end
	-- Workers have a timer for the first scheduled job.
	if call('ZRANK', scheduled, record) == 0 then
		notify('')
	end
end

-- takeError deletes and returns the last error of a job that was scheduled with the given score. It returns nil if
-- there is none.
local function takeError(id, score)
	local member = findMember(errors, score, id)
	if not member then
		return nil
	end
	call('ZREM', errors, member)
	return string.sub(member, #id + 2)
end

-- unhold schedules a job that has waited for its unique ID, and gives it that ID if it is free.
local function unhold(record, uniqueID, due)
	call('ZREM', scheduled, record)
	if uniqueID then
		call('HSETNX', unique, uniqueID, idOf(record))
	end
	schedule(record, due, '')
end

-- freeUniqueID frees the unique ID of a job that has ended, or passes it to the next job.
local function freeUniqueID(id, uniqueID)
	local entry = readUnique(uniqueID)
	if entry.holder == id then
		call('HDEL', unique, uniqueID)
		local record = entry.nextID ~= '' and findMember(scheduled, heldScore, entry.nextID)
		if record then
			unhold(record, uniqueID, math.max(now, tonumber(entry.nextDue) or now))
		end
	elseif entry.nextID == id then
		call('HSET', unique, uniqueID, entry.holder .. ' ' .. entry.location)
	end
end

-- forget deletes the metadata of a job that has ended, and frees its unique ID. uniqueID is needed only if the metadata
-- may be missing.
local function forget(id, uniqueID)
	uniqueID = uniqueIDOf(metadataOf(id)) or uniqueID
	call('HDEL', meta, id, id .. ' error', id .. ' location')
	if uniqueID then
		freeUniqueID(id, uniqueID)
	end
end

-- tidy deletes full token buckets, and the metadata of jobs that were evicted or removed by hand.
local function tidy()
	if call('EXISTS', errors, meta, unique, deadmeta, buckets) == 0 then
		return
	end
	call('ZREMRANGEBYSCORE', buckets, '-inf', now)
	if call('EXISTS', scheduled) == 0 then
		call('DEL', errors)
		if call('EXISTS', ready, running) == 0 then
			call('DEL', meta, unique)
		end
	elseif call('EXISTS', errors) == 1 then
		-- An error has the score of its job, so it is obsolete once no job is due by then.
		local _, score = firstBetween(scheduled, '-inf', '+inf')
		call('ZREMRANGEBYSCORE', errors, '-inf', '(' .. score)
	end
	if call('EXISTS', dead) == 0 then
		call('DEL', deadmeta)
	end
end

-- shorten cuts a quoted error to about 64 bytes, and not within a character or an escape sequence.
local function shorten(quoted)
	if #quoted <= 70 then
		return quoted
	end
	local text = string.gsub(string.sub(quoted, 1, 65), '\\[^ ]*$', '')
	return string.gsub(text, '[\192-\255][\128-\191]*$', '') .. '..."'
end
