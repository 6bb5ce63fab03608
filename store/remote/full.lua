#!lua flags=allow-oom
-- Runs commands on a full server. In ARGV, each command is preceded by its number of arguments.
--
-- The reply has a pair for each command: its reply, and the result of exactInteger.

-- A Lua number cannot hold every integer, so the result of a large increment is read again, as a string.
local function exactInteger(reply, name, key, field)
	if type(reply) ~= 'number' or math.abs(reply) < 2 ^ 53 then
		return false
	end
	if string.upper(name) == 'HINCRBY' then
		return redis.call('HGET', key, field)
	end
	return redis.call('GET', key)
end

local replies = {}
local i = 1
while i <= #ARGV do
	local last = i + tonumber(ARGV[i])
	local reply = redis.pcall(unpack(ARGV, i + 1, last))
	replies[#replies + 1] = {reply, exactInteger(reply, unpack(ARGV, i + 1, i + 3))}
	i = last + 1
end
return replies
