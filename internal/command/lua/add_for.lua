-- Runs INCRBY, sets the key's TTL if it has none, and returns the sum as text. It follows run_all.lua.
--
-- ARGV is the increment, and the TTL in milliseconds.

local key = KEYS[1]
local increment = ARGV[1]
local ttl = ARGV[2]

local commands = {{'incrby', key, increment}}
local oldTTL = redis.pcall('pttl', key)
if failed(oldTTL) then
	return oldTTL
end
if oldTTL < 0 then
	commands[2] = {'pexpire', key, ttl}
end

-- The sum is read again, because Lua's numbers would round the reply of INCRBY.
return runAll(commands) or redis.call('get', key)
