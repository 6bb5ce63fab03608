-- Issues fencing tokens. This file is prepended to try.lua and turn.lua. Lock.issueToken must give the same results.

-- issueToken returns the next token, and stores it in the counter and the floor. Only a local store has a floor.
-- now is in Unix microseconds. prefixLength is the length of the lock's prefix, or nil.
local function issueToken(now, counter, floor, prefixLength)
	-- The time is usually the token, so one command both stores it and reads the last token.
	local counted, last
	if floor then
		counted = tonumber(redis.call('SET', counter, now, 'GET', 'KEEPTTL'))
		local lowest = tonumber(redis.call('SET', floor, now, 'GET'))
		last = math.max(counted or 0, lowest or 0)
	else
		counted = tonumber(redis.call('SET', counter, now, 'GET'))
		last = counted or 0
	end

	-- A new counter with a prefix continues from the tokens that were issued without it, if the user may read them.
	-- Those keys are not in KEYS, because the server would then require that permission.
	if not counted and prefixLength and prefixLength ~= '0' then
		for _, name in ipairs({counter, floor}) do
			local unprefixed = string.sub(name, prefixLength + 1)
			if redis.acl_check_cmd('GET', unprefixed) then
				local inherited = tonumber(redis.pcall('GET', unprefixed))
				last = math.max(last, inherited or 0)
			end
		end
	end

	local token = now
	if now <= last then
		token = last + 1
		redis.call('SET', counter, token, 'KEEPTTL')
		if floor then
			redis.call('SET', floor, token)
		end
	end

	-- On a server the counter never expires, because a cluster's slots cannot share a floor. In a local store only Redis
	-- clients need the counter. If they have written it, it has no TTL, and GT does not give it one.
	if floor then
		local counterTTL = 86400000
		local ttl = counterTTL + math.floor((token - now) / 1000)
		if counted then
			redis.call('PEXPIRE', counter, ttl, 'GT')
		else
			redis.call('PEXPIRE', counter, ttl)
		end
	end
	return token
end
