-- Runs HINCRBY if the field's value is within a range, and returns the sum as text. Otherwise it returns nil.
--
-- ARGV is the field, the increment, and the least and the greatest value that the field may have before.

local key = KEYS[1]
local field = ARGV[1]
local increment = ARGV[2]
local least = ARGV[3]
local greatest = ARGV[4]

-- Errors are returned, not raised, so that they have the text of the command's own error.
local function failed(reply)
	return type(reply) == 'table' and reply.err
end

-- less compares two integers in decimal. Lua's numbers cannot tell large ones apart, and those are never negative here.
local function less(a, b)
	if tonumber(a) ~= tonumber(b) then
		return tonumber(a) < tonumber(b)
	end
	if #a ~= #b then
		return #a < #b
	end
	return a < b
end

local old = redis.pcall('hget', key, field) or '0'
if failed(old) then
	return old
end
local isInteger = old:find('^%-?%d+$')
if isInteger and (less(old, least) or less(greatest, old)) then
	return false
end
local reply = redis.pcall('hincrby', key, field, increment)
if failed(reply) then
	return reply
end
return redis.call('hget', key, field)
