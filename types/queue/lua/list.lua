-- Returns a page of jobs. ARGV is walk's maxChunk, the number of jobs, a cursor of three values, which are empty at
-- first, and the names of the sources to read, in order.
--
-- The reply has a row for each job. Unless all sources have ended, a last row has the source to continue with and its
-- cursor. A cursor names jobs, so that it stays valid when other jobs are removed.

local maxChunk, count, position, previous, following = unpack(ARGV, 1, 5)

local reply = {}
local replySize = 0

-- emit adds a job to the reply, and reports whether the page is full.
local function emit(record, location, index, due, lastError)
	local id = idOf(record)
	local metadata, otherError = unpack(call('HMGET', meta, id, id .. ' error'))
	table.insert(reply, {
		'record', record, 'metadata', metadata, 'location', location, 'index', index, 'due', due,
		'lastError', lastError or otherError,
	})
	replySize = replySize + #record + #(metadata or '')
	return #reply >= tonumber(count) or replySize >= maxBytes
end

local hasErrors = call('EXISTS', errors) == 1

local function emitScheduled(record, score)
	local id = idOf(record)
	local member = hasErrors and findMember(errors, score, id)
	return emit(record, score, -1, score, member and string.sub(member, #id + 2))
end

local function emitRunning(name, score)
	local record = call('HGET', running, name)
	return record and emit(record, '@' .. name, -1, score)
end

-- Each of the following functions reads a source from the cursor on. It returns the next cursor, or nil at the end.

-- listReady's cursor is the index of the following job, and the starts of the previous and the following record.
local function listReady()
	local last = call('LLEN', ready) - 1
	local first = nil
	if position ~= '' then
		-- Removals move jobs only toward the front. If both jobs are gone, they were probably claimed, as were all
		-- before them.
		local index = walk(ready, math.min(tonumber(position), last), 0, -1, maxChunk, function(record, i)
			if startOf(record) == following then
				first = i
			elseif startOf(record) == previous then
				first = i + 1
			end
			return first ~= nil or spend(record)
		end)
		if not first and index >= 0 then
			return index, previous, following
		end
	end

	local index = walk(ready, first or 0, last, 1, maxChunk, function(record, i)
		previous = startOf(record)
		return emit(record, '', i, '')
	end)
	if index > last then
		return nil
	end
	return index, previous, startOf(call('LINDEX', ready, index))
end

-- listSorted reads a range of scores. Its cursor is the score and the start of the previous member.
local function listSorted(key, min, max, emitMember)
	local first = call('ZCARD', key) - call('ZCOUNT', key, min, '+inf')
	local last = call('ZCOUNT', key, '-inf', max) - 1
	if position ~= '' then
		first = math.max(first, rankAfter(key, position, previous))
	end
	local rank = walk(key, first, last, 1, maxChunk, function(member)
		position = call('ZSCORE', key, member)
		previous = startOf(member)
		return emitMember(member, position)
	end)
	if rank > last then
		return nil
	end
	return position, previous, ''
end

-- listUnleased's cursor is the name of the previous lease.
local function listUnleased()
	local names = unleased()
	table.sort(names)
	for _, name in ipairs(names) do
		if name > position and emitRunning(name, now) then
			return name, '', ''
		end
	end
	return nil
end

local sources = {
	ready = listReady,
	unleased = listUnleased,
	due = function() return listSorted(scheduled, '-inf', now, emitScheduled) end,
	delayed = function() return listSorted(scheduled, '(' .. now, '+inf', emitScheduled) end,
	scheduled = function() return listSorted(scheduled, '-inf', '+inf', emitScheduled) end,
	expired = function() return listSorted(leases, '-inf', now, emitRunning) end,
	running = function() return listSorted(leases, '(' .. now, '+inf', emitRunning) end,
	leased = function() return listSorted(leases, '-inf', '+inf', emitRunning) end,
}

for _, source in ipairs({unpack(ARGV, 6)}) do
	if replySize < maxBytes then
		position, previous, following = sources[source]()
	end
	if position then
		table.insert(reply, {'source', source, 'position', position, 'previous', previous, 'following', following})
		break
	end
	position, previous, following = '', '', ''
end
return reply
