-- Computes and encodes the charge of one bucket among several. It follows state.lua, and is prepended to take_all.lua
-- and claim.lua.

-- addCost returns the end of a range that begins at from, for a caller that proceeds at proceedAt.
local function addCost(from, fromFrac, proceedAt, cost, costFrac, denom)
	if proceedAt > from then
		return proceedAt + cost, costFrac
	end
	local frac = fromFrac + costFrac
	if frac >= denom then
		return from + cost + 1, frac - denom
	end
	return from + cost, frac
end

-- encodeCharge returns the states of a bucket before and after a request, both without a limit.
local function encodeCharge(granted, now, oldDebt, oldFrac, debt, frac)
	local mark = granted and magic or 0
	return struct.pack(replyFormat, mark, now, oldDebt, oldFrac) .. struct.pack(replyFormat, mark, now, debt, frac)
end

