package lock

import "github.com/residedb/reside/store/script"

// acquireScript takes the lock and returns its fencing token, or 0 if the lock is held.
//
// KEYS are the lock and the counter, and ARGV the random value and the TTL in milliseconds. A waiter adds the waiting
// flag to KEYS, and to ARGV the flag's minimum and initial TTL. The flag is rewritten only when it is about to expire,
// so most polls write nothing. The option GET makes SET fail if the key is not a string.
var acquireScript = script.New[int64](`
if redis.call('SET', KEYS[1], ARGV[1], 'NX', 'GET', 'PX', ARGV[2]) then
	if KEYS[3] and redis.call('PTTL', KEYS[3]) < tonumber(ARGV[3]) then
		redis.call('SET', KEYS[3], '1', 'PX', ARGV[4])
	end
	return 0
end
local time = redis.call('TIME')
local token = time[1] * 1000000 + time[2]
local last = tonumber(redis.call('SET', KEYS[2], token, 'GET')) or 0
if token <= last then
	token = last + 1
	redis.call('SET', KEYS[2], token)
end
return token`)

// renewScript resets the TTL of the lock KEYS[1] to ARGV[2] milliseconds. It returns 0 if the lock does not have the
// value ARGV[1]. It uses pcall because a key of another type is a lost lock too.
var renewScript = script.New[int64](`
if redis.pcall('GET', KEYS[1]) ~= ARGV[1] then
	return 0
end
return redis.call('PEXPIRE', KEYS[1], ARGV[2])`)

// releaseScript deletes the lock KEYS[1]. It returns 0 if the lock does not have the value ARGV[1]. It publishes only
// if the waiting flag KEYS[2] exists, because a cluster sends each message to all nodes. An ACL may deny the channel,
// so an error from PUBLISH is ignored.
var releaseScript = script.New[int64](`
if redis.pcall('GET', KEYS[1]) ~= ARGV[1] then
	return 0
end
if redis.call('DEL', KEYS[1], KEYS[2]) == 2 then
	redis.pcall('PUBLISH', '` + channel + `', KEYS[1])
end
return 1`)
