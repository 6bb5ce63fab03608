-- The fast path of exchange.lua. It claims jobs from the ready list, and acknowledges the leases that are named after
-- its first three arguments. It repeats lease.lua without functions, which every call would have to create.

local leaseTime, wanted, prefix = ARGV[1], ARGV[2] + 0, ARGV[3]
local expiry = (now + leaseTime) .. '' -- formatted once for all leases

-- Usually neither key exists, so one call checks both.
local eitherExists = call('EXISTS', meta, paused) > 0
local isPaused = eitherExists and call('EXISTS', paused) == 1

-- Both tables start with room for one job, to save reallocations.
local jobs = {'claimed', nil, nil}
local scores = {nil, nil}
local reply = {jobs}
local size = 0
for i = 1, wanted do
	local record = not isPaused and call('LPOP', ready)
	if not record then
		table.insert(reply, {'drained', true})
		break
	end
	local name = prefix .. i
	jobs[2 * i], jobs[2 * i + 1] = name, record
	scores[2 * i - 1], scores[2 * i] = expiry, name
	size = size + #record
	if size >= maxBytes then
		break
	end
end
if #scores > 0 then
	call('HSET', running, unpack(jobs, 2))
	call('ZADD', leases, unpack(scores))
end

if eitherExists then
	for i = 2, #jobs, 2 do
		local name, id = jobs[i], idOf(jobs[i + 1])
		local metadata = call('HGET', meta, id)
		if metadata then
			locateUnique(id, metadata, '@' .. name)
			table.insert(reply, {'metadata', metadata, 'lease', name})
		end
	end
end

-- This comes last, so that the keys of running jobs are not deleted and created again.
if #ARGV > 3 then
	call('ZREM', leases, unpack(ARGV, 4))
	call('HDEL', running, unpack(ARGV, 4))
end
return reply
