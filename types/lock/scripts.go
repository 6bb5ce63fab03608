package lock

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/bridge/scriptrun"
)

// An acquireScript takes a lock and returns its fencing token. If it cannot, it returns 0, or the negated number of
// milliseconds after which the caller should try again.
//
// KEYS begin with the lock and the counter, and ARGV with the random value and the TTL in milliseconds. In a local
// store KEYS end with the floor. If the lock has a prefix, ARGV ends with the names of these counters without it.
type acquireScript struct{ remote, local *scriptrun.Script }

// newAcquireScript returns the script that runs body and then issues a token. body must return unless it has acquired
// the lock. args is the length of ARGV for a lock without a prefix.
func newAcquireScript(args int, body string) acquireScript {
	body += `
local time = redis.call('TIME')
local token = time[1] * 1000000 + time[2]`
	inherit := fmt.Sprintf(inheritToken, args+1)
	return acquireScript{
		scriptrun.New(body + swapCounter + inherit + finishToken),
		scriptrun.New(body + swapCounterAndFloor + inherit + finishLocalToken),
	}
}

// run runs s for the lock. It passes keys and args after the common ones.
func (l *Lock) run(ctx context.Context, s acquireScript, value string, keys []string, args ...any) (int64, error) {
	keys = append(append(make([]string, 0, 8), l.key, l.counter), keys...)
	args = append(append(make([]any, 0, 12), value, l.ttl.Milliseconds()), args...)
	if l.prefix != "" {
		args = append(args, l.counter[len(l.prefix):])
	}
	if l.remote {
		return scriptrun.Run[int64](ctx, l.store, s.remote, keys, args...)
	}
	if l.prefix != "" {
		args = append(args, l.floor[len(l.prefix):])
	}
	return scriptrun.Run[int64](ctx, l.store, s.local, append(keys, l.floor), args...)
}

const (
	// swapCounter stores the time as the last token, which is usually final. On a server the counter never expires,
	// because earlier versions read nothing else, and a cluster's slots cannot share a floor.
	swapCounter = `
local counter = tonumber(redis.call('SET', KEYS[2], token, 'GET'))
local last = counter or 0`
	finishToken = `
if token <= last then
	token = last + 1
	redis.call('SET', KEYS[2], token)
end
return token`

	// In a local store the floor never expires, so the counter can. It is needed only by the store's Redis clients and
	// by earlier versions. If they have written it, it has no TTL, and does not get one.
	swapCounterAndFloor = `
local counter = tonumber(redis.call('SET', KEYS[2], token, 'GET', 'KEEPTTL'))
local last = math.max(counter or 0, tonumber(redis.call('SET', KEYS[#KEYS], token, 'GET')) or 0)
local ttl = 86400000 -- counterTTL`
	finishLocalToken = `
if token <= last then
	token, ttl = last + 1, ttl + math.floor((last + 1 - token) / 1000)
	redis.call('SET', KEYS[2], token, 'KEEPTTL')
	redis.call('SET', KEYS[#KEYS], token)
end
if counter then
	redis.call('PEXPIRE', KEYS[2], ttl, 'GT')
else
	redis.call('PEXPIRE', KEYS[2], ttl)
end
return token`

	// inheritToken starts a new counter with a prefix from the tokens that were issued without it, if the user may
	// read them. The keys are not in KEYS, because the server would then require that permission.
	inheritToken = `
if not counter then
	for i = %d, #ARGV do
		if redis.acl_check_cmd('GET', ARGV[i]) then
			last = math.max(last, tonumber(redis.pcall('GET', ARGV[i])) or 0)
		end
	end
end`
)

// setLock is true in Lua if it has taken the lock. The option GET makes SET fail if the key is not a string.
const setLock = `(not redis.call('SET', KEYS[1], ARGV[1], 'NX', 'GET', 'PX', ARGV[2]))`

// tryScript takes the lock if it is free.
var tryScript = newAcquireScript(2, `
if not `+setLock+` then
	return 0
end`)

// firstScript takes the lock if it is free and the queue KEYS[3] is empty.
var firstScript = newAcquireScript(2, `
if redis.call('EXISTS', KEYS[3]) == 1 or not `+setLock+` then
	return 0
end`)

// takeByScript runs firstScript if yield is true, and otherwise tryScript.
func (l *Lock) takeByScript(ctx context.Context, value string, yield bool) (int64, error) {
	if yield {
		return l.run(ctx, firstScript, value, []string{l.queue})
	}
	return l.run(ctx, tryScript, value, nil)
}

// renewScript resets the TTL of the lock KEYS[1] to ARGV[2] milliseconds. It returns 0 if the lock does not have the
// value ARGV[1]. It uses pcall because a key of another type is a lost lock too.
var renewScript = scriptrun.New(`
if redis.pcall('GET', KEYS[1]) ~= ARGV[1] then
	return 0
end
return redis.call('PEXPIRE', KEYS[1], ARGV[2])`)

// releaseScript deletes the lock KEYS[1]. It returns 0 if the lock does not have the value ARGV[1]. It publishes only
// if the waiting flag KEYS[2] exists, because a cluster sends each message to all nodes. An ACL may deny the channel,
// so an error from PUBLISH is ignored. ARGV[2] is the channel, if it has a prefix.
var releaseScript = scriptrun.New(`
if redis.pcall('GET', KEYS[1]) ~= ARGV[1] then
	return 0
end
if redis.call('DEL', KEYS[1], KEYS[2]) == 2 then
	redis.pcall('PUBLISH', ARGV[2] or '` + channel + `', KEYS[1])
end
return 1`)
