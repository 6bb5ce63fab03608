-- Is like take.lua for several buckets, and adds a cost to all of them or to none. It follows debt.lua and charge.lua.
--
-- KEYS are the states.
--
-- ARGV has nine doubles for each bucket: the cost and the greatest debt at which the tokens are available, each in
-- microseconds and a fraction, the microseconds that the caller is willing to wait, the denominator of fractions, and
-- the three numbers of a layout.
--
-- The reply has the result of encodeCharge for each bucket.

-- A server does not roll a script back, so all buckets are read before the first write.
local buckets = {}
local granted = true
local delay = 0
for i, key in ipairs(KEYS) do
	local b = {}
	local slack, slackFrac, maxDelay
	b.cost, b.costFrac, slack, slackFrac, maxDelay, b.denom, b.unit, b.capacity, b.interval =
		struct.unpack('<ddddddddd', ARGV[i])
	local max = slack + maxDelay
	b.now, b.debt, b.frac, b.outdated = readDebt(key, max + b.cost, b.denom, b.unit, b.capacity, b.interval)
	if not b.now then
		return redis.error_reply(notAState)
	end
	if b.debt > max or (b.debt == max and b.frac > slackFrac) then
		granted = false
	end
	delay = math.max(delay, b.debt - slack)
	buckets[i] = b
end

local reply = ''
for i, b in ipairs(buckets) do
	local debt, frac = b.debt, b.frac
	local charged = granted and b.cost + b.costFrac > 0
	if charged then
		debt, frac = addCost(debt, frac, delay, b.cost, b.costFrac, b.denom)
	end
	if charged or b.outdated then
		frac = frac - frac % b.unit
		local state = encodeState(b.now, debt, frac, b.unit, b.capacity, b.interval)
		redis.call('SET', KEYS[i], state, 'PX', string.format('%d', debt / 1000 + 2))
	end
	reply = reply .. encodeCharge(granted, b.now, b.debt, b.frac, debt, frac)
end
return reply
