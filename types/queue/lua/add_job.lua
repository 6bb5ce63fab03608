-- This file defines addJob. appendWrites in add_direct.go must make the same changes.

-- addJob adds a job. If another job has the unique ID, it returns that job's ID instead.
local function addJob(id, value, delay, metadata, uniqueID, rerun, limit)
	local due = now + delay
	local hasMetadata = metadata ~= ''
	local isUnique = uniqueID ~= ''

	-- A server does not roll a script back, so these reads also check the types of the keys that are written last.
	if hasMetadata and call('HEXISTS', meta, id) == 1 then
		return nil -- the call is a repetition
	end
	local entry = isUnique and call('HGET', unique, uniqueID)
	if entry then
		local holder, location, nextID = string.match(entry, '^([^ ]*) ?([^ ]*) ?([^ ]*)')
		if nextID ~= '' then
			return nextID
		end
		local isRunning = string.sub(location, 1, 1) == '@'
		if rerun ~= '1' or not isRunning then
			return holder
		end
	end

	-- Workers have a timer for the first job, so they need a message only if the new job may precede it.
	local record = id .. ' 0 ' .. now .. ' ' .. value
	local location = due
	local isFirst = false
	if entry then
		call('ZADD', scheduled, heldScore, record)
	elseif due > now then
		call('ZADD', scheduled, due, record)
		isFirst = call('ZRANK', scheduled, record) == 0
	elseif limit ~= '' then
		isFirst = wakeLimit(limit)
		call('ZADD', scheduled, limit, record)
		location = limit
	else
		isFirst = call('RPUSH', ready, record) == 1
	end
	if isFirst then
		redis.pcall('PUBLISH', ready, '') -- if an ACL denies the message, the workers poll
	end

	if hasMetadata then
		call('HSET', meta, id, metadata)
	end
	if entry then
		call('HSET', unique, uniqueID, entry .. ' ' .. id .. ' ' .. due)
	elseif isUnique then
		call('HSET', unique, uniqueID, id .. ' ' .. location)
	end
	return nil
end
