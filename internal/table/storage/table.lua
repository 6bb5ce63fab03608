-- Runs one step of a table: it repeats the step's reads and, if they all have the expected results, its writes.
--
-- ARGV is a time in Unix milliseconds from which the writes are no longer valid, or 0; the number of reads; the reads,
-- of five arguments each; and the writes, each as its command, the index of its key, a count and that many arguments.
-- The command RAISE is an HSET that never lowers a number.
--
-- The reply is: 1 if the writes were applied; the result of each read, or 0 if it is the expected one; the fields and
-- values of the prefetched records; the value that HINCRBY has left; and the time.

local records, order = KEYS[1], KEYS[2]
local maxPrefetch = 4194304
local call = redis.call

local position = 0
local function nextArgument()
	position = position + 1
	return ARGV[position]
end

-- readLast returns the last of the first limit members in [low, high). It goes by rank, because LIMIT with an offset
-- takes linear time.
local function readLast(low, high, limit, reverse)
	local size = call('ZLEXCOUNT', order, '[' .. low, '(' .. high)
	if size == 0 then
		return {}
	end
	local offset = math.min(tonumber(limit), size) - 1
	if reverse then
		offset = size - 1 - offset
	end
	local rank = string.format('%d', call('ZLEXCOUNT', order, '-', '(' .. low) + offset)
	return call('ZRANGE', order, rank, rank)
end

-- read returns the result of a read as a list of strings.
local function read(kind, low, high, limit)
	if kind == 'field' then
		return {call('HGET', records, low) or nil}
	elseif kind == 'fields' then
		return {string.format('%d', call('HLEN', records))}
	elseif kind == 'count' then
		return {string.format('%d', call('ZLEXCOUNT', order, '[' .. low, '(' .. high))}
	elseif kind == 'last forward' or kind == 'last reverse' then
		return readLast(low, high, limit, kind == 'last reverse')
	elseif kind == 'reverse' or kind == 'reverse+' then
		return call('ZRANGE', order, '(' .. high, '[' .. low, 'BYLEX', 'REV', 'LIMIT', '0', limit)
	end
	return call('ZRANGE', order, '[' .. low, '(' .. high, 'BYLEX', 'LIMIT', '0', limit)
end

local function digest(list)
	if #list == 0 then
		return ''
	end
	return redis.sha1hex(table.concat(list))
end

-- prefetch appends to list the field and the value of each member's record. A missing record has the value 0.
local function prefetch(list, members)
	local size = 0
	for _, member in ipairs(members) do
		if size >= maxPrefetch or #member < 2 then
			return
		end
		local keyLength = 256 * string.byte(member, -2) + string.byte(member, -1)
		local field = '\3' .. string.sub(member, -2 - keyLength, -3)
		local value = call('HGET', records, field)
		list[#list + 1] = field
		list[#list + 1] = value or 0
		if value then
			size = size + #value
		end
	end
end

-- eachWrite calls f with the command, the key and the arguments of each write.
local function eachWrite(f)
	local i = position + 1
	while i <= #ARGV do
		local count = tonumber(ARGV[i + 2])
		f(ARGV[i], KEYS[tonumber(ARGV[i + 1])], unpack(ARGV, i + 3, i + 2 + count))
		i = i + 3 + count
	end
end

-- raise sets a field to a positive number, unless it is greater. It compares digits, because Lua would round them.
local function raise(key, field, number)
	local stored = call('HGET', key, field) or ''
	if #stored < #number or (#stored == #number and stored < number) then
		call('HSET', key, field, number)
	end
end

local time = redis.pcall('TIME')
if time.err then
	return redis.error_reply('NOTIME Reside cannot call TIME') -- see command.NoTime
end
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local validUntil = tonumber(nextArgument())
local valid = validUntil == 0 or now < validUntil

local results, toPrefetch = {}, {}
for i = 1, tonumber(nextArgument()) do
	local kind = nextArgument()
	local low = nextArgument()
	local high = nextArgument()
	local limit = nextArgument()
	local expected = nextArgument()

	local result = read(kind, low, high, limit)
	if string.sub(kind, -1) == '+' then
		toPrefetch[#toPrefetch + 1] = result
	end
	if expected == '*' then -- any result will do
		results[i] = result
	elseif expected == digest(result) then
		results[i] = 0
	else
		results[i] = result
		valid = false
	end
end

if not valid or position == #ARGV then
	local prefetched = {}
	for _, members in ipairs(toPrefetch) do
		prefetch(prefetched, members)
	end
	return {0, results, prefetched, '', now}
end

-- A script is not rolled back, so no write may fail after the first. The reads have checked the types of both keys.
local denied
eachWrite(function(command, ...)
	if command == 'RAISE' then
		command = 'HSET'
	end
	if not redis.acl_check_cmd(command, ...) then
		denied = command
	end
end)
if denied then
	return redis.error_reply('NOPERM this user has no permissions to run ' .. denied .. ' on the keys of the table')
end

local counter = ''
eachWrite(function(command, key, ...)
	if command == 'RAISE' then
		return raise(key, ...)
	end
	call(command, key, ...)
	if command == 'HINCRBY' then
		local field = ...
		counter = call('HGET', key, field) -- a Lua number would lose the low digits
	end
end)
return {1, results, {}, counter, now}
