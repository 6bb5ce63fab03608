package queue

// This file holds the Lua code that the package's scripts share. The package comment describes the keys.
//
// Unless a script adds a job, its first write is a deletion, because a full store rejects a script only if its first
// write needs memory. Scripts stop reading records after maxBytes, and hold at most two copies of a record, so that
// every job that Add accepts fits the limit on a script's memory.

// Indexes into queue.keys, which are the scripts' KEYS. Package protected declares the keys and their order.
const (
	readyKey = iota
	scheduledKey
	runningKey
	leasesKey
	metaKey
	pausedKey // the last key of the fast path
	deadKey
	errorsKey
	uniqueKey
)

// maxBytes is the size of the records after which a call reads or sends no more. luaStart repeats it.
const maxBytes = 1 << 20

// luaStart names the keys and reads the time.
const luaStart = `
local ready, scheduled, running, leases, meta, paused, dead, errors, unique, deadmeta, state = unpack(KEYS)
local call, maxBytes = redis.call, 1048576
local time = call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
`

// luaSchedule defines the function that makes a job wait until it is due. Workers have a timer for the first
// scheduled job, so they need a message only if the new job precedes it. If an ACL denies the message, they poll.
const luaSchedule = `
local function schedule(record, due)
	call('ZADD', scheduled, due, record)
	if call('ZRANK', scheduled, record) == 0 then
		redis.pcall('PUBLISH', ready, '')
	end
end
`

// luaFirst defines functions that return the earliest time in a key, or infinity if the key is empty.
const luaFirst = `
local function firstScore(key)
	return tonumber(call('ZRANGE', key, '0', '0', 'WITHSCORES')[2] or math.huge)
end

local function firstAdded()
	return tonumber(string.match(call('LINDEX', ready, '0') or '', '^[^ ]+ %d+ (%d+) ') or math.huge)
end
`

// luaForget defines the function that deletes a job's metadata and frees its unique ID.
const luaForget = `
local function forget(id, uniqueID)
	call('HDEL', meta, id)
	if uniqueID ~= '' and string.match(call('HGET', unique, uniqueID) or '', '^[^ ]*') == id then
		call('HDEL', unique, uniqueID)
	end
end
`

// luaTidy defines the function that deletes metadata whose jobs are gone. An error has the score of its job, so it is
// obsolete once no scheduled job is due by then. Other metadata is orphaned only by older versions and by hand.
const luaTidy = `
local function tidy()
	if call('EXISTS', errors, meta, unique, deadmeta) == 0 then return end
	if call('EXISTS', scheduled) == 0 then
		call('DEL', errors)
		if call('EXISTS', ready, running) == 0 then call('DEL', meta, unique) end
	elseif call('EXISTS', errors) == 1 then
		call('ZREMRANGEBYSCORE', errors, '-inf', '(' .. call('ZRANGE', scheduled, '0', '0', 'WITHSCORES')[2])
	end
	if call('EXISTS', dead) == 0 then call('DEL', deadmeta) end
end
`

// luaShorten defines the function that cuts a quoted error to about 64 bytes, and not within a character or an escape
// sequence.
const luaShorten = `
local function shorten(quoted)
	if #quoted <= 70 then return quoted end
	local text = string.gsub(string.sub(quoted, 1, 65), '\\[^ ]*$', '')
	return string.gsub(text, '[\192-\255][\128-\191]*$', '') .. '..."'
end
`
