-- Sets a hash field if it holds a given value, and returns 1 if it did. The field keeps its TTL.
--
-- ARGV is the field, the expected value and the new value.

local key = KEYS[1]
local field = ARGV[1]
local expected = ARGV[2]
local value = ARGV[3]

-- Errors are returned, not raised, so that they have the text of the command's own error.
local function failed(reply)
	return type(reply) == 'table' and reply.err
end

local function isUnknownCommand(reply)
	return failed(reply) and reply.err:lower():find('unknown %a* ?command')
end

local function result(reply)
	return failed(reply) and reply or 1
end

local old = redis.pcall('hget', key, field)
if failed(old) then
	return old
end
if old ~= expected then
	return 0
end

-- Fields have no TTLs before Redis 7.4. Any other error, such as a missing permission, must not cost the field its TTL.
local times = redis.pcall('hpexpiretime', key, 'FIELDS', 1, field)
if failed(times) and not isUnknownCommand(times) then
	return times
end
if failed(times) or times[1] < 0 then
	return result(redis.pcall('hset', key, field, value))
end

local reply = redis.pcall('hsetex', key, 'KEEPTTL', 'FIELDS', 1, field, value)
if not isUnknownCommand(reply) then
	return result(reply)
end

-- Redis 7.4 lacks HSETEX, so the TTL is set again. A script is not rolled back, so that must be known to succeed.
local at = string.format('%.0f', times[1])
if not redis.acl_check_cmd('hpexpireat', key, at, 'FIELDS', 1, field) then
	return redis.error_reply("NOPERM this user has no permissions to run the 'hpexpireat' command")
end
reply = redis.pcall('hset', key, field, value)
if failed(reply) then
	return reply
end
return result(redis.pcall('hpexpireat', key, at, 'FIELDS', 1, field))
