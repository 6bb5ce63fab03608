-- Returns one row with the fields of Stats.

-- oldestLimited returns the time since which a job that its rate limit allows has waited for a worker, or infinity. It
-- examines the limits whose turns come next.
local function oldestLimited()
	local oldest = math.huge
	for _, limit in ipairs(call('ZRANGEBYSCORE', limits, '-inf', now, 'LIMIT', '0', '32')) do
		local since = tonumber(call('HGET', meta, limit .. ' backlog'))
		local record = since and firstBetween(scheduled, limit, limit)
		if record then
			oldest = math.min(oldest, math.max(since, addedAt(record)))
			if spend(record) then
				break
			end
		end
	end
	return oldest
end

local due = call('ZCOUNT', scheduled, '-inf', now)
local claimed = call('HLEN', running)
local leased = math.min(claimed, call('ZCOUNT', leases, '(' .. now, '+inf'))

local oldest = math.min(now, firstAdded(), firstScore(leases), firstScore(limits), oldestLimited())
if due > 0 then
	oldest = math.min(oldest, firstScore(scheduled))
end

return {{
	'ready', call('LLEN', ready) + due + claimed - leased,
	'delayed', call('ZCARD', scheduled) - due,
	'running', leased,
	'dead', call('ZCARD', dead),
	'oldestAge', now - oldest,
	'paused', call('EXISTS', paused),
}}
