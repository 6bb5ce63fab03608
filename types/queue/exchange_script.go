package queue

import "github.com/residedb/reside/internal/bridge/scriptrun"

// The actions that exchangeScript can apply to a lease.
const (
	actionAck     = "ack"     // deletes the job
	actionRenew   = "renew"   // extends the lease
	actionRetry   = "retry"   // schedules the job
	actionBury    = "bury"    // makes the job a dead letter
	actionRelease = "release" // makes the job ready, unchanged
)

// exchangeScript does all the work of a pool: it applies actions to the pool's leases, and then claims jobs. The
// type request describes its arguments, and the type response its result.
//
// The script is safe to repeat. A lease's name is never reused, so an action on a lease that has ended has no effect.
var exchangeScript = scriptrun.New(luaStart + luaRequest + luaSchedule + luaFirst + luaForget + luaTidy +
	luaShorten + `
local lastRenewal, lostPrefix, scan = lastAck + ARGV[5], ARGV[6], ARGV[7] == '1'

-- The store rejects this write, which changes nothing, if it is full. It would accept it after a deletion.
local full = #ARGV > lastRenewal and type(redis.pcall('ZADD', leases, 'XX', '0', '')) == 'table'
reply[3] = full and 1 or 0
` + luaAck + `
local function renew(name)
	return call('ZREM', leases, name) == 1 and call('ZADD', leases, expiry, name)
end

local function finish(name, action, id, uniqueID, metadata, parameter, text, data)
	if action == 'release' or action == 'retry' and data == '' then data = call('HGET', running, name) end
	call('ZREM', leases, name)
	if call('HDEL', running, name) == 0 then return false end
	if action == 'ack' then
		forget(id, uniqueID)
	elseif action == 'bury' then
		forget(id, uniqueID)
		-- A job that was added twice can also fail twice, but an ID has only one dead letter. If an ACL denies
		-- this command, the script must continue, or the job would be lost.
		redis.pcall('ZREMRANGEBYLEX', dead, '[' .. id .. ' ', '(' .. id .. '!')
		call('ZADD', dead, '0', parameter .. now .. ' ' .. (full and shorten(text) or text) .. '\n' .. data)
		if metadata ~= '' then call('HSET', deadmeta, id, metadata) end
	else
		schedule(data, now + parameter)
		if metadata ~= '' then call('HSET', meta, id, metadata) end
		if full then
			call('ZREMRANGEBYRANK', errors, '-1', '-1')
		elseif text ~= '' then
			call('ZADD', errors, now + parameter, id .. ' ' .. text)
		end
	end
	return true
end

for i = lastAck + 1, lastRenewal do
	if not renew(ARGV[i]) then reply[#reply + 1] = ARGV[i] end
end
for i = lastRenewal + 1, #ARGV, 8 do
	if not finish(unpack(ARGV, i, i + 7)) then reply[#reply + 1] = ARGV[i] end
end
reply[4] = #reply - 6

-- Return the jobs that a failed call has claimed. Any that are not among the newest leases expire instead.
-- A pool that wants no jobs is shutting down, and releases all of them.
local first, found = #reply, 0
if lostPrefix ~= '' then
	for _, name in ipairs(call('ZREVRANGE', leases, '0', '9999')) do
		if (found < wanted or wanted == 0) and string.sub(name, 1, #lostPrefix) == lostPrefix then
			renew(name)
			found, reply[#reply + 1], reply[#reply + 2] = found + 1, name, call('HGET', running, name) or ''
		end
	end
end
scan = scan and found == 0 and wanted > 0
if found > 0 then wanted = 0 end
` + luaCheckPaused + `
-- The pool takes over expired leases, and decides on their jobs as it does after any failed attempt.
if scan and wanted > 0 then
	for i, old in ipairs(call('ZRANGEBYSCORE', leases, '-inf', now, 'LIMIT', '0', '256')) do
		local name, record = 'x' .. prefix .. i, call('HGET', running, old)
		call('ZREM', leases, old)
		if record then
			call('HDEL', running, old)
			call('HSET', running, name, record)
			call('ZADD', leases, expiry, name)
			reply[5], reply[#reply + 1], reply[#reply + 2], size = reply[5] + 1, name, record, size + #record
			if size >= maxBytes then break end
		end
	end
	-- A scheduled job precedes the ready list only if it became due first, so that neither can starve the other.
	due = size < maxBytes and call('ZCOUNT', scheduled, '-inf', now) > 0 and math.min(now, firstAdded())
end
` + luaClaim + `
if scan then
	if wanted == 0 then
		reply[2] = 3600000
	elseif size >= maxBytes then
		reply[2] = 0
	else
		reply[2] = math.ceil(math.max(0, math.min(firstScore(scheduled) - now, firstScore(leases) - now, 3600000)))
	end
end
if scan or #ARGV > lastRenewal then tidy() end
return reply`)

// ackAndClaimScript is the fast path of exchangeScript, for a request that only claims jobs and acknowledges jobs
// without metadata. It claims first, so that the keys of running jobs are not deleted and created again.
var ackAndClaimScript = scriptrun.New(luaStart + luaRequest + `local first = #reply` + luaCheckPaused +
	luaClaim + luaAck + `return reply`)

const luaRequest = `
local expiry, wanted, prefix, lastAck = now + ARGV[1], ARGV[2] + 0, ARGV[3], 7 + ARGV[4]
local reply, due, size = {1, -1, 0, 0, 0, 0}, false, 0
`

const luaAck = `
if lastAck > 7 then
	call('ZREM', leases, unpack(ARGV, 8, lastAck))
	call('HDEL', running, unpack(ARGV, 8, lastAck))
end
`

const luaCheckPaused = `
local hasMeta = call('EXISTS', meta, paused) > 0
if hasMeta and wanted > 0 and call('EXISTS', paused) == 1 then
	wanted, reply[1] = 0, 0
end
`

// luaClaim claims jobs and appends them to the reply. If due is set, it begins with the jobs scheduled up to that time.
// It then appends the metadata of all jobs after the index first.
const luaClaim = `
local before, scores, score = #reply, {}, expiry .. ''
for i = 1, wanted do
	if size >= maxBytes then break end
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
end
if #reply > before then
	call('HSET', running, unpack(reply, before + 1))
	call('ZADD', leases, unpack(scores))
end
reply[6] = (#reply - first) / 2
if hasMeta then
	for i = first + 2, #reply, 2 do
		reply[#reply + 1] = call('HGET', meta, string.match(reply[i], '^[^ ]*')) or ''
	end
end
`
