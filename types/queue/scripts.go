package queue

import "github.com/residedb/reside/store/script"

// This file holds the scripts that read and change a queue. The package comment describes the keys.
//
// Unless a script adds a job, its first write is a deletion, because a full store rejects a script only if its first
// write needs memory. Scripts read records one at a time and stop after 1 MiB, so that large values cannot exceed the
// limit on a script's memory together.

// luaStart names the keys and reads the time.
const luaStart = `
local ready, scheduled, running, leases, dead = KEYS[1], KEYS[2], KEYS[3], KEYS[4], KEYS[5]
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

// addScript takes an ID and an encoded value, and needs only the first key. It computes the time as a string, because
// Redis is slow to format numbers.
var addScript = script.New[int64](`
local time = redis.call('TIME')
local now = time[1] .. string.sub('00000' .. time[2], -6, -4)
if redis.call('RPUSH', KEYS[1], ARGV[1] .. ' 0 ' .. now .. ' ' .. ARGV[2]) == 1 then
	redis.pcall('PUBLISH', KEYS[1], '')
end
return 0`)

// addAfterScript takes an ID, an encoded value and a delay.
var addAfterScript = script.New[int64](luaStart + luaSchedule + `
schedule(ARGV[1] .. ' 0 ' .. now .. ' ' .. ARGV[2], now + ARGV[3])
return 0`)

// statsScript returns the fields of Stats.
var statsScript = script.New[[]int64](luaStart + luaFirst + `
local due, expired = call('ZCOUNT', scheduled, '-inf', now), call('ZCOUNT', leases, '-inf', now)
return {
	call('LLEN', ready) + due + expired, call('ZCARD', scheduled) - due, call('ZCARD', leases) - expired,
	call('ZCARD', dead), now - math.min(now, firstAdded(), firstScore(scheduled), firstScore(leases)),
}`)

// listDeadScript takes the start of a lexicographical range, and returns the first dead letters in it.
var listDeadScript = script.New[[]string](luaStart + `
local page, from, size = {}, ARGV[1], 0
while #page < 100 and size < maxBytes do
	local letter = call('ZRANGEBYLEX', dead, from, '+', 'LIMIT', '0', '1')[1]
	if not letter then break end
	page[#page + 1], from, size = letter, '[' .. string.match(letter, '^[^ ]*') .. '!', size + #letter
end
return page`)

// removeDeadScript takes an ID and "requeue" or "delete", and returns whether the dead letter existed.
var removeDeadScript = script.New[bool](luaStart + luaSchedule + `
local id = ARGV[1]
local from, to = '[' .. id .. ' ', '(' .. id .. '!'
local letter = call('ZRANGEBYLEX', dead, from, to, 'LIMIT', '0', '1')[1]
if not letter or string.find(id, ' ', 1, true) then
	return 0
end
local added, value = string.match(letter, '^[^ ]+ %d+ (%d+) [^\n]*\n()')
local record = ARGV[2] == 'requeue' and id .. ' 0 ' .. added .. ' ' .. string.sub(letter, value)
call('ZREMRANGEBYLEX', dead, from, to)
if record then
	schedule(record, now)
end
return 1`)

// The actions that exchangeScript can apply to a lease.
const (
	actionAck     = "ack"     // deletes the job
	actionRenew   = "renew"   // extends the lease
	actionRetry   = "retry"   // schedules the job; takes the delay
	actionBury    = "bury"    // makes the job a dead letter; takes the quoted error
	actionRelease = "release" // makes the job ready without counting the attempt
)

// exchangeScript does all the work of a pool: it applies actions to the pool's leases, and then claims jobs. The
// type request describes its arguments, and the type response its result.
//
// The script is safe to repeat. A lease's name is never reused, so an action on a lease that has ended has no effect.
var exchangeScript = script.New[[]string](luaStart + luaRequest + luaSchedule + luaFirst + luaAck + `
local maxAttempts, lostPrefix, scan = tonumber(ARGV[5]), ARGV[6], ARGV[7] == '1'

-- finish ends a lease. After 'expire' the job is retried at once, unless it has no attempts left.
local function finish(name, action, parameter)
	local record = call('HGET', running, name)
	call('ZREM', leases, name)
	if not record then return end
	call('HDEL', running, name)
	if action == 'release' then return schedule(record, now) end
	local id, failures, added, value = string.match(record, '^([^ ]+) (%d+) (%d+) ()')
	if not id then -- a corrupt record becomes the value of a new one
		id, failures, added, value = name, 0, 0, 1
	end
	local header = id .. ' ' .. (failures + 1) .. ' ' .. added .. ' '
	if action == 'retry' then
		schedule(header .. string.sub(record, value), now + parameter)
	elseif action == 'expire' and failures + 1 < maxAttempts then
		schedule(header .. string.sub(record, value), now)
	else
		call('ZADD', dead, '0', header .. now .. ' ' .. parameter .. '\n' .. string.sub(record, value))
		reply[4] = reply[4] .. ' ' .. name .. ' ' .. id
	end
end

local function renew(name)
	return call('ZREM', leases, name) == 1 and call('ZADD', leases, expiry, name)
end

for i = lastAck + 1, #ARGV, 3 do
	if ARGV[i + 1] ~= 'renew' then
		finish(ARGV[i], ARGV[i + 1], ARGV[i + 2])
	elseif not renew(ARGV[i]) then
		reply[3], reply[#reply + 1] = reply[3] + 1, ARGV[i]
	end
end

-- Return the jobs that a failed call has claimed. Any that are not among the newest leases expire instead.
-- A pool that wants no jobs is shutting down, and releases all of them.
local found = 0
if lostPrefix ~= '' then
	for _, name in ipairs(call('ZREVRANGE', leases, '0', '9999')) do
		if (found < wanted or wanted == 0) and string.sub(name, 1, #lostPrefix) == lostPrefix then
			renew(name)
			found, reply[#reply + 1], reply[#reply + 2] = found + 1, name, call('HGET', running, name) or ''
		end
	end
end
if found > 0 or wanted == 0 then
	return reply
end

-- A scheduled job precedes the ready list only if it became due first, so that neither can starve the other.
if scan then
	for _, name in ipairs(call('ZRANGEBYSCORE', leases, '-inf', now, 'LIMIT', '0', '256')) do
		finish(name, 'expire', '"lease expired: the worker died or stalled"')
	end
	due = math.min(now, firstAdded())
end
` + luaClaim + `
if scan then
	reply[2] = math.ceil(math.max(0, math.min(firstScore(scheduled) - now, firstScore(leases) - now, 3600000)))
end
return reply`)

// ackAndClaimScript is the fast path of exchangeScript, for a request that only acknowledges and claims jobs. It claims
// first, so that the keys of running jobs are not deleted and created again.
var ackAndClaimScript = script.New[[]string](luaStart + luaRequest + luaClaim + luaAck + `return reply`)

const luaRequest = `
local expiry, wanted, prefix, lastAck = now + ARGV[1], ARGV[2] + 0, ARGV[3], 7 + ARGV[4]
local reply, due = {1, -1, 0, ''}, false
`

const luaAck = `
if lastAck > 7 then
	call('ZREM', leases, unpack(ARGV, 8, lastAck))
	call('HDEL', running, unpack(ARGV, 8, lastAck))
end
`

// luaClaim claims jobs and appends them to the reply. If due is set, it begins with the jobs scheduled up to that time.
const luaClaim = `
local before, scores, score, size = #reply, {}, expiry .. '', 0
for i = 1, wanted do
	local record = due and call('ZRANGEBYSCORE', scheduled, '-inf', due, 'LIMIT', '0', '1')[1]
	if record then
		call('ZREMRANGEBYRANK', scheduled, '0', '0')
	else
		due, record = false, call('LPOP', ready)
	end
	if not record then
		reply[1] = 0
		break
	end
	local name = prefix .. i
	reply[before + 2 * i - 1], scores[2 * i - 1] = name, score
	reply[before + 2 * i], scores[2 * i] = record, name
	size = size + #record
	if size >= maxBytes then break end
end
if #reply > before then
	call('HSET', running, unpack(reply, before + 1))
	call('ZADD', leases, unpack(scores))
end
`
