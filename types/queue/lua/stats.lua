-- Returns one row with the fields of Stats.

local due = call('ZCOUNT', scheduled, '-inf', now)
local claimed = call('HLEN', running)
local leased = math.min(claimed, call('ZCOUNT', leases, '(' .. now, '+inf'))

local oldest = math.min(now, firstAdded(), firstScore(leases), firstScore(limits))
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
