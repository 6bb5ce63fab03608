-- This file begins every script. The package comment describes the keys, and scripts.go the rules for scripts.

-- A fast path receives only the keys that it uses, so the last names can be nil.
local ready, scheduled, running, leases, meta, paused, unique, dead, errors, deadmeta, state, limits, buckets =
	unpack(KEYS)

local call = redis.call

-- maxBytes is the size of the records after which a script returns no more. scripts.go repeats it.
local maxBytes = 1048576

-- heldScore is the score of the jobs that wait for a unique ID. Greater scores identify rate limits.
local heldScore = '4503599627370496'

-- The time is in Unix milliseconds. It is computed as a string, because Redis is slow to format numbers.
local time = call('TIME')
local nowText = time[1] .. string.sub('00000' .. time[2], -6, -4)
local now = tonumber(nowText)
