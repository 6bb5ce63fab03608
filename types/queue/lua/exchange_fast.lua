-- The fast path of exchange.lua. It claims jobs from the ready list, and acknowledges the leases that are named after
-- the arguments of lease.lua.

-- Usually neither key exists, so one call checks both.
local eitherExists = call('EXISTS', meta, paused) > 0
if eitherExists and call('EXISTS', paused) == 1 then
	table.insert(reply, {'drained', true})
else
	claim(eitherExists, call, 'LPOP', ready)
end

-- This comes last, so that the keys of running jobs are not deleted and created again.
acknowledge(4, #ARGV)
return reply
