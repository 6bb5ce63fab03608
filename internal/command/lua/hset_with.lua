-- Sets and removes hash fields under conditions, sets the key's TTL, and returns 1 if the conditions were met. It
-- follows run_all.lua.
--
-- ARGV begins with whether the key must exist ('true', 'false' or empty), the command for the key's TTL (empty to keep
-- it), the time for that command, and whether fields keep their TTLs. Four lists follow, each after its length: the
-- fields and values that must match, the fields that must be absent, the fields and values to set, and the fields to
-- remove.

local key = KEYS[1]
local mustExist, expire, time, keepFieldTTLs = unpack(ARGV, 1, 4)

local position = 5
local function nextList()
	local first = position + 1
	position = first + ARGV[position]
	return {unpack(ARGV, first, position - 1)}
end
local match = nextList()
local absent = nextList()
local written = nextList()
local removed = nextList()

local length = redis.pcall('hlen', key)
if failed(length) then
	return length
end
if mustExist ~= '' and mustExist ~= tostring(length > 0) then
	return 0
end
for i = 1, #match, 2 do
	if redis.call('hget', key, match[i]) ~= match[i + 1] then
		return 0
	end
end
for _, field in ipairs(absent) do
	if redis.call('hget', key, field) then
		return 0
	end
end

local commands = {}
if #written > 0 then
	table.insert(commands, {'hset', key, unpack(written)})
end
if keepFieldTTLs == 'true' then
	for i = 1, #written, 2 do
		-- Fields have no TTLs before Redis 7.4. Any other error, such as a missing permission, must not cost a field
		-- its TTL.
		local times = redis.pcall('hpexpiretime', key, 'FIELDS', 1, written[i])
		if failed(times) and times.err:lower():find('unknown %a* ?command') then
			break
		elseif failed(times) then
			return times
		elseif times[1] >= 0 then
			table.insert(commands, {'hpexpireat', key, string.format('%.0f', times[1]), 'FIELDS', '1', written[i]})
		end
	end
end
if #removed > 0 then
	table.insert(commands, {'hdel', key, unpack(removed)})
end
if expire == 'persist' then
	table.insert(commands, {expire, key})
elseif expire ~= '' then
	table.insert(commands, {expire, key, time})
end
return runAll(commands) or 1
