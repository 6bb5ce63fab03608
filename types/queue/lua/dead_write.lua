-- Changes dead letters. ARGV is the name of an operation and its arguments. The reply is one row.

local function deleteLetter(letter)
	call('ZREM', dead, letter)
	call('HDEL', deadmeta, idOf(letter))
end

-- nextLetter returns the first dead letter of a lexicographical range and the start of the rest, or nil.
local function nextLetter(from)
	local letter = call('ZRANGEBYLEX', dead, from, '+', 'LIMIT', '0', '1')[1]
	return letter, letter and '[' .. idOf(letter) .. '!'
end

-- takeLetter deletes a dead letter, and returns the time at which its job was added and its value, or nil.
local function takeLetter(id)
	local letter = letterOf(id)
	local added, valueStart = string.match(letter or '', '^[^ ]+ %d+ (%d+) [^\n]*\n()')
	if not added then
		return nil
	end
	deleteLetter(letter)
	return added, string.sub(letter, valueStart)
end

-- revive makes a dead letter a ready job, and reports whether it existed.
local function revive(id, metadata, uniqueID, lastError)
	local added, value = takeLetter(id)
	if not added then
		return false
	end
	if metadata ~= '' then
		call('HSET', meta, id, metadata)
	end
	if uniqueID then
		call('HSET', unique, uniqueID, id)
	end
	schedule(id .. ' 0 ' .. added .. ' ' .. value, now, lastError)
	return true
end

local operations = {}

-- requeue takes the ID and the last error of each dead letter. It skips those whose unique ID is in use.
function operations.requeue(...)
	local args = {...}
	local requeued = 0
	local duplicates = 0
	for i = 1, #args, 2 do
		local id, lastError = args[i], args[i + 1]
		local metadata = call('HGET', deadmeta, id) or ''
		local uniqueID = uniqueIDOf(metadata)
		if readUnique(uniqueID).holder ~= '' then
			duplicates = duplicates + 1
		elseif revive(id, metadata, uniqueID, lastError) then
			requeued = requeued + 1
		end
	end
	return {'requeued', requeued, 'duplicates', duplicates}
end

function operations.delete(id)
	local letter = letterOf(id)
	if letter then
		deleteLetter(letter)
	end
	return {'deleted', letter ~= nil}
end

-- limit deletes dead letters while there are more than maxDead. It takes the ID and the time of failure of each
-- candidate, and skips one that has failed again since.
function operations.limit(maxDead, ...)
	local candidates = {...}
	local excess = call('ZCARD', dead) - maxDead
	local deleted = 0
	local used = 0
	for i = 1, #candidates, 2 do
		if deleted >= excess then
			break
		end
		used = used + 1
		local letter = letterOf(candidates[i])
		if letter then
			local _, failed = timesOf(letter)
			if (failed or 0) == tonumber(candidates[i + 1]) then
				deleteLetter(letter)
				deleted = deleted + 1
			end
			if spend(letter) then
				break
			end
		end
	end
	return {'deleted', deleted, 'used', used, 'done', deleted >= excess}
end

-- expire deletes a batch of the dead letters that failed maxAge ago or earlier, from the start of a lexicographical
-- range on. It returns the start of the rest, if there is any.
function operations.expire(from, maxAge)
	local cutoff = now - maxAge
	local deleted = 0
	for _ = 1, 256 do
		local letter, rest = nextLetter(from)
		local added, failed = timesOf(letter or '')
		if failed and failed <= cutoff then
			deleteLetter(letter)
			deleted = deleted + 1
		elseif not letter or (added or 0) > cutoff then
			-- The letters are sorted by the time added, which precedes the time of failure.
			return {'deleted', deleted}
		end
		from = rest
		if spend(letter) then
			break
		end
	end
	return {'deleted', deleted, 'rest', from}
end

-- shorten shortens the errors of count dead letters, from the start of a lexicographical range on. It reads one batch
-- at most, skips letters with large values, and returns the start of the rest.
function operations.shorten(from, count)
	local left = tonumber(count)
	for _ = 1, math.min(4 * left, 4096) do
		local letter, rest = nextLetter(from)
		if not letter then
			return {'rest', '-'}
		end
		local header, lastError, valueStart = string.match(letter, '^([^ ]+ %d+ %d+ %d+ )([^\n]*)()')
		if header and #letter < 65536 and shorten(lastError) ~= lastError then
			call('ZREM', dead, letter)
			call('ZADD', dead, '0', header .. shorten(lastError) .. string.sub(letter, valueStart))
			left = left - 1
		end
		from = rest
		if left == 0 or spend(letter) then
			break
		end
	end
	return {'rest', from}
end

local operation = ARGV[1]
return {operations[operation](unpack(ARGV, 2))}
