-- Reads the debt of a bucket. It follows state.lua, and is prepended to take.lua and take_all.lua.

local notAState = 'ERR the key holds a string that is not the state of a limiter'

local time = redis.pcall('TIME')
if time.err then
	return redis.error_reply('NOTIME Reside cannot call TIME') -- see command.NoTime
end

-- readDebt returns the current time, the debt of key under the given limit, its fraction, and whether the state is
-- outdated. It returns nil if key holds another string. maxAfter is the greatest debt that the request may leave.
--
-- Even a denial must write an outdated state: after the clock has gone back, so that the debt decreases from now on,
-- and after the limit has changed, so that the key does not expire too early.
local function readDebt(key, maxAfter, denom, unit, capacity, interval)
	local now = time[1] * 1000000 + time[2]
	local stored = redis.call('GET', key)
	if not stored then
		return now, 0, 0, false
	end
	local writtenAt, debt, frac, oldInterval, hadWaiters = decodeState(stored, unit)
	if not writtenAt then
		return nil
	end

	local converted
	if not oldInterval then
		-- A debt above the capacity comes from waiters or from a lower limit. It is taken for the second if the caller
		-- would have to wait a minute longer than it is willing to.
		if debt > maxAfter + 60000000 then
			converted = capacity
		end
	elseif oldInterval ~= interval then
		-- The same number of tokens is missing. The last factor keeps the intervals' rounding errors from adding one.
		converted = math.floor(debt * interval / oldInterval * (1 - 2 ^ -22))

		-- Sleeping waiters proceed at their old times, so at most the old debt remains reserved for them.
		converted = math.min(converted, hadWaiters and capacity + debt or capacity)
	elseif debt > capacity and not hadWaiters then -- the burst has been lowered
		converted = capacity
	end
	if converted then
		debt = converted
		frac = 0
	end

	if now > writtenAt then
		debt = debt - (now - writtenAt)
	elseif time[3] and writtenAt - now < time[3] then
		-- The substitute for TIME has this resolution. The clock has not gone back: another client has read it
		-- exactly.
		now = writtenAt
	end
	if debt < 0 then
		debt = 0
		frac = 0
	elseif frac >= denom then -- the fraction is that of another limit
		debt = debt + 1
		frac = 0
	end
	return now, debt, frac, now < writtenAt or converted ~= nil
end

