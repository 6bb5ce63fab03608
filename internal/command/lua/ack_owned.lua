-- Acknowledges an entry if the consumer still owns it. The reply is that of XACK.

local key = KEYS[1]
local group = ARGV[1]
local consumer = ARGV[2]
local id = ARGV[3]

local pending = redis.pcall('XPENDING', key, group, id, id, 1, consumer)
if pending.err and not pending.err:find('^NOGROUP') then
	return pending
end
if pending[1] then
	return redis.call('XACK', key, group, id)
end
return 0
