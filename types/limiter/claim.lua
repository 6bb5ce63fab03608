-- Takes a range from a gap of each bucket, for the earliest time at which all have room. It follows gaps.lua.
--
-- KEYS are the state and the gaps of each bucket.
--
-- ARGV has four doubles for each bucket: the cost in microseconds and a fraction, the microseconds by which the caller
-- may precede its range, and the denominator of fractions. The last of ARGV is one double, the time before which the
-- caller must proceed.
--
-- The reply is that of take_all.lua for these ranges, or the empty string if there are none.

local maxExamined = 16 -- so that the script takes constant time
local latest = struct.unpack('<d', ARGV[#ARGV])

local buckets = {}
for i = 1, #ARGV - 1 do
	local b = {gaps = KEYS[2 * i], index = 1}
	b.cost, b.costFrac, b.slack, b.denom = struct.unpack('<dddd', ARGV[i])
	b.now, b.full = readState(KEYS[2 * i - 1], 1) -- the fraction is not needed
	if not b.now then
		return ''
	end
	pruneGaps(b.gaps, b.now, b.full)
	b.candidates = redis.call('ZRANGE', b.gaps, 0, maxExamined - 1)
	buckets[i] = b
end

-- findRange advances b.index to the first gap that has room for a caller that proceeds at the given time, and reports
-- whether there is one. The range is then from b.from to b.rest, and the gap ends at b.to.
local function findRange(b, proceedAt)
	while b.candidates[b.index] do
		b.from, b.fromFrac, b.to, b.toFrac = struct.unpack(gapFormat, b.candidates[b.index])
		if b.from < b.now then
			b.from = b.now
			b.fromFrac = 0
		end
		b.rest, b.restFrac = addCost(b.from, b.fromFrac, proceedAt, b.cost, b.costFrac, b.denom)
		if not before(b.to, b.toFrac, b.rest, b.restFrac) then
			return true
		end
		b.index = b.index + 1
	end
	return false
end

-- A bucket that postpones the caller can make the gaps of the others too short, so the search is repeated.
local proceedAt = 0
repeat
	local previous = proceedAt
	for _, b in ipairs(buckets) do
		if not findRange(b, proceedAt) then
			return ''
		end
		proceedAt = math.max(proceedAt, b.from - b.slack)
	end
until proceedAt == previous
if proceedAt >= latest then
	return ''
end

local reply = ''
for _, b in ipairs(buckets) do
	redis.call('ZREM', b.gaps, b.candidates[b.index])
	if before(b.rest, b.restFrac, b.to, b.toFrac) then
		addGap(b.gaps, b.rest, b.restFrac, b.to, b.toFrac, b.full - b.now)
	end
	reply = reply .. encodeCharge(true, b.now, b.from - b.now, b.fromFrac, b.rest - b.now, b.restFrac)
end
return reply
