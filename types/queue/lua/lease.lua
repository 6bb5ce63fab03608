-- This file has the functions of exchange.lua that claim and acknowledge jobs.

-- ARGV begins with the duration of a lease, the number of jobs to claim, and a unique prefix for new leases' names.
local leaseTime, wanted, prefix = ARGV[1], tonumber(ARGV[2]), ARGV[3]
local expiry = (now + leaseTime) .. '' -- formatted once for all leases

local reply = {}
local replySize = 0 -- of its records

-- report adds a row of jobs to the reply: how the pool has obtained them, and then the lease name and
-- the record of each. If the queue has any metadata, a row with that of each job follows.
local function report(jobs, hasMetadata)
	reply[#reply + 1] = jobs
	if hasMetadata then
		table.insert(reply, {'metadata', unpack(noteLeases(jobs))})
	end
end

local function popReady()
	return call('LPOP', ready)
end

-- claim leases the wanted number of jobs. pop removes the next job and returns its record.
local function claim(hasMetadata, pop)
	local jobs = {'claimed'}
	local scores = {} -- the arguments of ZADD
	local count = 0
	while count < wanted and replySize < maxBytes do
		local record = pop()
		if not record then
			reply[#reply + 1] = {'drained', true}
			break
		end
		count = count + 1
		local name = prefix .. count
		jobs[2 * count], jobs[2 * count + 1] = name, record
		scores[2 * count - 1], scores[2 * count] = expiry, name
		replySize = replySize + #record
	end
	if count > 0 then
		call('HSET', running, unpack(jobs, 2))
		call('ZADD', leases, unpack(scores))
		report(jobs, hasMetadata)
	end
end

-- acknowledge deletes the jobs without metadata whose leases are named in a range of ARGV.
local function acknowledge(first, last)
	if first <= last then
		call('ZREM', leases, unpack(ARGV, first, last))
		call('HDEL', running, unpack(ARGV, first, last))
	end
end

-- acknowledgeWithMetadata deletes the jobs whose lease names, IDs and unique IDs are in a range of ARGV.
local function acknowledgeWithMetadata(first, last)
	local names = {}
	local fields = {}
	for i = first, last, 3 do
		local name, id, uniqueID = ARGV[i], ARGV[i + 1], ARGV[i + 2]
		-- If the lease has ended, the job's next attempt still needs the metadata.
		if call('HDEL', running, name) == 1 then
			names[#names + 1] = name
			fields[#fields + 1] = id
			fields[#fields + 1] = id .. ' error'
			if uniqueID ~= '' then
				freeUniqueID(id, uniqueID)
			end
		end
	end
	if #names > 0 then
		call('ZREM', leases, unpack(names))
		call('HDEL', meta, unpack(fields))
	end
end
