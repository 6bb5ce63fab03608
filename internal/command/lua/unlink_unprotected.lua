-- Deletes KEYS, except held locks and the keys that have their protected type, and returns the number of deleted keys.
--
-- ARGV[i] is the type with which KEYS[i] is protected, or is empty. The Go code defines lockPrefix and lockSize.

-- Most keys fail the first test, and a large value is never read.
local function isHeldLock(key)
	return redis.call('pttl', key) >= 0
		and redis.call('type', key).ok == 'string'
		and redis.call('strlen', key) == lockSize
		and string.sub(redis.call('get', key), 1, #lockPrefix) == lockPrefix
end

local unprotected = {}
for i, key in ipairs(KEYS) do
	local hasProtectedType = ARGV[i] ~= '' and redis.call('type', key).ok == ARGV[i]
	if not hasProtectedType and not isHeldLock(key) then
		unprotected[#unprotected + 1] = key
	end
end
if #unprotected == 0 then
	return 0
end

-- An error is returned, not raised, so that it has the text of the command's own error.
return redis.pcall('unlink', unpack(unprotected))
