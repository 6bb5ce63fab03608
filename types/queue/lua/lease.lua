-- This file has the part of exchange.lua that its fast path shares.

-- ARGV begins with the duration of a lease, the number of jobs to claim, and a unique prefix for new leases' names.
local leaseTime, wanted, prefix = unpack(ARGV, 1, 3)
local expiry = string.format('%d', now + leaseTime)

local reply = {}
local replySize = 0 -- of its records

-- describe adds a job to the reply. kind says how the pool has obtained its lease.
local function describe(kind, name, record, hasMetadata)
	local row = {kind, name, 'record', record}
	if hasMetadata then
		local id = idOf(record)
		local metadata, lastError = unpack(call('HMGET', meta, id, id .. ' error'))
		locateUnique(id, metadata or '', '@' .. name)
		row = {kind, name, 'record', record, 'metadata', metadata, 'hasError', lastError ~= false}
	end
	reply[#reply + 1] = row
	replySize = replySize + #record
end

-- claim leases the wanted number of jobs. pop(...) must remove the next job from its key and return its record.
local function claim(hasMetadata, pop, ...)
	local records = {} -- the arguments of HSET
	local scores = {} -- the arguments of ZADD
	local size = replySize
	for i = 1, tonumber(wanted) do
		if size >= maxBytes then
			break
		end
		local record = pop(...)
		if not record then
			reply[#reply + 1] = {'drained', true}
			break
		end
		local name = prefix .. i
		records[2 * i - 1], records[2 * i] = name, record
		scores[2 * i - 1], scores[2 * i] = expiry, name
		size = size + #record
	end
	if #records == 0 then
		return
	end
	call('HSET', running, unpack(records))
	call('ZADD', leases, unpack(scores))
	for i = 1, #records, 2 do
		describe('claimed', records[i], records[i + 1], hasMetadata)
	end
end

-- acknowledge deletes the jobs without metadata whose leases are named in a range of ARGV.
local function acknowledge(first, last)
	if first <= last then
		call('ZREM', leases, unpack(ARGV, first, last))
		call('HDEL', running, unpack(ARGV, first, last))
	end
end
