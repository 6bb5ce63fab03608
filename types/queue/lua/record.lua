-- This file has the functions on a job's record and metadata that the fast path needs too.

-- idOf returns the ID in a record, a dead letter or an error.
local function idOf(record)
	return string.match(record, '^[^ ]*')
end

-- uniqueIDOf returns the unique ID in a job's metadata, or nil.
local function uniqueIDOf(metadata)
	local escaped = string.match(metadata, '^unique=([^&]+)')
	if not escaped then
		return nil
	end
	local spaced = string.gsub(escaped, '%+', ' ')
	local uniqueID = string.gsub(spaced, '%%(%x%x)', function(hex)
		return string.char(tonumber(hex, 16))
	end)
	return uniqueID
end

-- locateUnique stores a job's location in the entry of its unique ID, if it holds one.
local function locateUnique(id, metadata, location)
	local uniqueID = uniqueIDOf(metadata)
	if not uniqueID then
		return
	end
	local holder, rest = string.match(call('HGET', unique, uniqueID) or '', '^([^ ]*) ?[^ ]*(.*)')
	if holder == id then
		call('HSET', unique, uniqueID, id .. ' ' .. location .. rest)
	end
end
