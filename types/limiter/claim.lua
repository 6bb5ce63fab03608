-- Takes a range from the first gap that has room for it. It follows gaps.lua.
--
-- KEYS are the state and its gaps.
--
-- ARGV[1] is four doubles: the cost in microseconds and a fraction, the denominator of fractions, and the time before
-- which the range must start.
--
-- The reply is the state that take.lua would return for the range, or the empty string if no gap has room.

local maxExamined = 16 -- so that the script takes constant time
local cost, costFrac, denom, latest = struct.unpack('<dddd', ARGV[1])

local now, full = readState(1) -- the fraction is not needed
if not now then
	return ''
end
pruneGaps(now, full)

for _, gap in ipairs(redis.call('ZRANGE', gaps, 0, maxExamined - 1)) do
	local from, fromFrac, to, toFrac = struct.unpack(gapFormat, gap)
	if from < now then
		from = now
		fromFrac = 0
	end
	local rest = from + cost
	local restFrac = fromFrac + costFrac
	if restFrac >= denom then
		rest = rest + 1
		restFrac = restFrac - denom
	end
	if from < latest and not before(to, toFrac, rest, restFrac) then
		redis.call('ZREM', gaps, gap)
		if before(rest, restFrac, to, toFrac) then
			addGap(rest, restFrac, to, toFrac, full - now)
		end
		return struct.pack(replyFormat, magic, now, rest - now, restFrac)
	end
end
return ''
