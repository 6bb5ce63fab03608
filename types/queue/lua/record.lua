-- This file has the functions on a job's record and metadata. exchange_fast.lua uses them too.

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

-- relocate returns the entry of a unique ID with another location. It returns nil unless the given job holds that ID.
local function relocate(entry, id, location)
	local holder, rest = string.match(entry or '', '^([^ ]*) ?[^ ]*(.*)')
	if holder ~= id then
		return nil
	end
	return id .. ' ' .. location .. rest
end

-- noteLeases stores the leases of a row of jobs in the entries of their unique IDs. It returns the metadata of
-- each job. Each command covers all jobs, because commands take much of a script's time.
local function noteLeases(jobs)
	local ids = {}
	for i = 1, (#jobs - 1) / 2 do
		ids[i] = idOf(jobs[2 * i + 1])
	end
	local metadata = call('HMGET', meta, unpack(ids))

	local uniqueIDs = {}
	local owners = {} -- the number of each unique ID's job
	for i = 1, #ids do
		local uniqueID = metadata[i] and uniqueIDOf(metadata[i])
		if uniqueID then
			uniqueIDs[#uniqueIDs + 1] = uniqueID
			owners[#owners + 1] = i
		end
	end
	if #uniqueIDs == 0 then
		return metadata
	end

	local entries = call('HMGET', unique, unpack(uniqueIDs))
	local updates = {}
	for n = 1, #owners do
		local id, name = ids[owners[n]], jobs[2 * owners[n]]
		local entry = relocate(entries[n], id, '@' .. name)
		if entry then
			updates[#updates + 1] = uniqueIDs[n]
			updates[#updates + 1] = entry
		end
	end
	if #updates > 0 then
		call('HSET', unique, unpack(updates))
	end
	return metadata
end
