-- Reads dead letters. ARGV is walk's maxChunk, the name of an operation, and its arguments.

local maxChunk, operation = unpack(ARGV, 1, 2)

local reply = {}
local replySize = 0

-- emit adds a dead letter to the reply, and reports whether the page is full.
local function emit(letter)
	local metadata = call('HGET', deadmeta, idOf(letter)) or ''
	table.insert(reply, {'letter', letter, 'metadata', metadata})
	replySize = replySize + #letter + #metadata
	return #reply >= 256 or replySize >= maxBytes
end

-- walkFrom visits the dead letters from the start of a lexicographical range on.
local function walkFrom(from, visit)
	local count = call('ZCARD', dead)
	walk(dead, count - call('ZLEXCOUNT', dead, from, '+'), count - 1, 1, maxChunk, visit)
end

local operations = {}

-- page returns the first dead letters of a lexicographical range.
function operations.page(from)
	walkFrom(from, emit)
end

-- times is like page, but returns only the IDs and the times of failure.
function operations.times(from)
	walkFrom(from, function(letter)
		local _, failed = timesOf(letter)
		table.insert(reply, {'id', idOf(letter), 'failed', failed or 0})
		return spend(letter) or #reply >= 2048
	end)
end

-- get returns a row for each ID, until the page is full. The row is empty if there is no such dead letter.
function operations.get(...)
	for _, id in ipairs({...}) do
		local letter = letterOf(id)
		if not letter then
			table.insert(reply, {})
		elseif emit(letter) then
			return
		end
	end
end

operations[operation](unpack(ARGV, 3))
return reply
