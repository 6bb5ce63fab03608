package queue

import "github.com/residedb/reside/store/script"

// This file holds the scripts that read and change a queue. The package comment describes the keys.
//
// Every script is safe to repeat after a lost reply. Except in addScript, the first write is always a deletion,
// because a full store rejects a script only if its first write needs memory.

const luaKeys = `
local jobs, waiting, running, leases, dead = KEYS[1], KEYS[2], KEYS[3], KEYS[4], KEYS[5]
local call = redis.call
`

const luaNow = `
local time = call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
`

// luaSchedule defines the function that makes a job wait. Idle workers have a timer for the first waiting job, so
// they need a message only if the new job precedes it. If an ACL denies the message, they still poll.
const luaSchedule = `
local function schedule(entry, due)
	call('ZADD', waiting, due, entry)
	if call('ZRANK', waiting, entry) == 0 then
		redis.pcall('PUBLISH', waiting, '')
	end
end
`

// luaFirstScore defines a function that returns the lowest score in a sorted set, or infinity if it is empty.
const luaFirstScore = `
local function firstScore(key)
	return tonumber(call('ZRANGE', key, '0', '0', 'WITHSCORES')[2]) or math.huge
end
`

// luaRead defines a function that returns the records for a list of entries or dead letters. It stops after 1 MiB,
// so that large values cannot exceed the limit on a script's memory together.
const luaRead = `
local function read(entries)
	local records, size = {}, 0
	for i = 1, #entries do
		records[i] = call('HGET', jobs, string.match(entries[i], '^[^ ]*')) or ''
		size = size + #records[i]
		if size > 1048576 then break end
	end
	return records
end
`

var nowScript = script.New[int64](`local call = redis.call` + luaNow + `return now`)

// addScript takes an ID, an encoded value and a delay. It needs only the first two keys.
var addScript = script.New[int64](luaKeys + luaNow + luaSchedule + `
if call('HSETNX', jobs, ARGV[1], now .. ' ' .. ARGV[2]) == 1 then
	schedule(ARGV[1], now + ARGV[3])
end
return 0`)

// statsScript returns the fields of Stats.
var statsScript = script.New[[]int64](luaKeys + luaNow + luaFirstScore + `
local due, expired = call('ZCOUNT', waiting, '-inf', now), call('ZCOUNT', leases, '-inf', now)
local oldest = math.min(now, firstScore(waiting), firstScore(leases))
return {due + expired, call('ZCARD', waiting) - due, call('ZCARD', leases) - expired, call('ZCARD', dead), now - oldest}`)

// listDeadScript takes the start of a lexicographical range, and returns dead letters, each followed by its record.
var listDeadScript = script.New[[]string](luaKeys + luaRead + `
local letters, page = call('ZRANGEBYLEX', dead, ARGV[1], '+', 'LIMIT', '0', '100'), {}
for i, record in ipairs(read(letters)) do
	page[2 * i - 1], page[2 * i] = letters[i], record
end
return page`)

// removeDeadScript takes an ID and "requeue" or "delete", and returns whether the dead letter existed.
var removeDeadScript = script.New[bool](luaKeys + luaNow + luaSchedule + `
local id = ARGV[1]
if string.find(id, ' ', 1, true) or call('ZREMRANGEBYLEX', dead, '[' .. id .. ' ', '(' .. id .. '!') == 0 then
	return 0
end
if ARGV[2] == 'requeue' then
	schedule(id, now)
else
	call('HDEL', jobs, id)
end
return 1`)

// The actions that exchangeScript can apply to a lease.
const (
	actionRenew   = "renew"
	actionAck     = "ack"     // deletes the job
	actionRetry   = "retry"   // takes the delay
	actionBury    = "bury"    // makes the job a dead letter; takes the error text
	actionRelease = "release" // makes the job ready without counting the attempt
)

// exchangeScript does all the work of a pool: it applies actions to the pool's leases, and then claims jobs.
//
// Its arguments are the lease time, the maximum number of attempts, a prefix for the names of new leases, the number
// n of jobs wanted, and 1 if it may claim new jobs. Four arguments follow for each action: the lease's name, its
// entry, the action and its parameter. An action is ignored unless the lease still holds that entry.
//
// New leases are named prefix1 to prefix<n>. If any of these exist, the reply to an earlier call was lost, and the
// script renews and returns those leases instead of claiming more jobs.
//
// The result has three lists: the milliseconds until a further claim may succeed; the names of the leases that could
// not be renewed; and the lease name, entry and record of each claimed job.
var exchangeScript = script.New[[][]string](luaKeys + luaNow + luaSchedule + luaFirstScore + luaRead + `
local expiry, maxAttempts, prefix, wanted = now + ARGV[1], tonumber(ARGV[2]), ARGV[3], tonumber(ARGV[4])
local lost, claimed = {}, {}

local function parse(entry)
	return string.match(entry, '^[^ ]*'), (tonumber(string.match(entry, ' (%d+)$') or 0)) + 1
end

local function renew(name)
	call('ZREM', leases, name)
	call('ZADD', leases, expiry, name)
end

local function fail(entry, due, reason)
	local id, attempt = parse(entry)
	if due then
		schedule(id .. ' ' .. attempt, due)
	else
		call('ZADD', dead, '0', id .. ' ' .. attempt .. ' ' .. now .. ' ' .. reason)
	end
end

local function finish(name, entry, action, parameter)
	call('ZREM', leases, name)
	call('HDEL', running, name)
	if action == 'ack' then
		call('HDEL', jobs, string.match(entry, '^[^ ]*'))
	elseif action == 'retry' then
		fail(entry, now + parameter)
	elseif action == 'bury' then
		fail(entry, nil, parameter)
	elseif action == 'release' then
		schedule(entry, now)
	end
end

local function reclaimExpired()
	for _, name in ipairs(call('ZRANGEBYSCORE', leases, '-inf', now, 'LIMIT', '0', '256')) do
		local entry = call('HGET', running, name)
		finish(name)
		if entry then
			local _, attempt = parse(entry)
			fail(entry, attempt < maxAttempts and now, 'lease expired: the worker died or stalled')
		end
	end
end

local function deliver(name, entry, record)
	local n = #claimed
	claimed[n + 1], claimed[n + 2], claimed[n + 3] = name, entry, record
end

local function claim(names)
	local entries = call('ZRANGEBYSCORE', waiting, '-inf', now, 'LIMIT', '0', ARGV[4])
	local records, fields, scores = read(entries), {}, {}
	if #records == 0 then return end
	local score = tostring(expiry)
	for i = 1, #records do
		fields[2 * i - 1], fields[2 * i] = names[i], entries[i]
		scores[2 * i - 1], scores[2 * i] = score, names[i]
		deliver(names[i], entries[i], records[i])
	end
	call('ZREMRANGEBYRANK', waiting, '0', #records - 1)
	call('HSET', running, unpack(fields))
	call('ZADD', leases, unpack(scores))
end

for i = 6, #ARGV, 4 do
	local name, entry, action = ARGV[i], ARGV[i + 1], ARGV[i + 2]
	local held = call('HGET', running, name) == entry
	if action ~= 'renew' then
		if held then finish(name, entry, action, ARGV[i + 3]) end
	elseif held then
		renew(name)
	else
		lost[#lost + 1] = name
	end
end

local wait = 0
if wanted > 0 then
	local names = {}
	for i = 1, wanted do names[i] = prefix .. i end
	for i, entry in ipairs(call('HMGET', running, unpack(names))) do
		if entry then
			renew(names[i])
			deliver(names[i], entry, read({entry})[1])
		end
	end
	if #claimed == 0 and ARGV[5] == '1' then
		reclaimExpired()
		claim(names)
	end
	if #claimed < 3 * wanted then
		wait = math.max(0, math.min(firstScore(waiting) - now, firstScore(leases) - now, 3600000))
	end
end
return {{math.ceil(wait)}, lost, claimed}`)
