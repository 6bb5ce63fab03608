-- Frees the range of a canceled waiter. It follows gaps.lua.
--
-- KEYS are the state and its gaps.
--
-- ARGV[1] is seven doubles: the start and the end of the range, and the three numbers of a layout. The reply is 0.

local key = KEYS[1]
local gaps = KEYS[2]
local from, fromFrac, to, toFrac, unit, capacity, interval = struct.unpack('<ddddddd', ARGV[1])

local now, full, fullFrac, writtenAt = readState(key, unit)
if not now then
	return 0
end
pruneGaps(gaps, now, full)
if to < now or before(full, fullFrac, to, toFrac) then
	return 0
end

-- Gaps are scored by their ends, so the one after the range needs a second query.
local neighbors = redis.call('ZRANGEBYSCORE', gaps, from, to)
neighbors[#neighbors + 1] = redis.call('ZRANGEBYSCORE', gaps, to + 1, '+inf', 'LIMIT', 0, 1)[1]
for _, gap in ipairs(neighbors) do
	local gapFrom, gapFromFrac, gapTo, gapToFrac = struct.unpack(gapFormat, gap)
	if gapTo == from and gapToFrac == fromFrac then
		from = gapFrom
		fromFrac = gapFromFrac
		redis.call('ZREM', gaps, gap)
	elseif gapFrom == to and gapFromFrac == toFrac then
		to = gapTo
		toFrac = gapToFrac
		redis.call('ZREM', gaps, gap)
	end
end

if before(to, toFrac, full, fullFrac) then
	addGap(gaps, from, fromFrac, to, toFrac, full - now)
	return 0
end

-- No waiter comes after the range, so it can be deducted from the debt.
if from < now then
	redis.call('DEL', key)
else
	local state = encodeState(writtenAt, from - writtenAt, fromFrac - fromFrac % unit, unit, capacity, interval)
	redis.call('SET', key, state, 'PX', string.format('%d', (from - now) / 1000 + 2))
end
return 0
