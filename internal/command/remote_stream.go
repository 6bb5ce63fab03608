package command

import (
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/ds/stream"
)

// This file implements the remote forms of the stream commands. Options that Redis does not have are implemented as
// Lua scripts.

func getID(v reply.Value) stream.ID {
	id, _ := idText(v.Text).strict()
	return id
}

func getEntries(v reply.Value) Entries {
	return reply.Each(func(v reply.Value) stream.Entry { return stream.EntryOf(getID(v.At(0)), reply.Bulks.Get(v.At(1))) })(v)
}

// singleStreamReply decodes the reply to an XREAD or XREADGROUP of a single stream. It passes err through.
func singleStreamReply(v reply.Value, err error) ([]StreamRead, error) {
	return []StreamRead{{Key: v.At(0).At(0).Text, Entries: getEntries(v.At(0).At(1))}}, err
}

func (a *XRangeArgs) remote(c *remoteCall) (Entries, error) {
	a.Start, a.End = a.first.Append(nil), a.last.Append(nil)
	v, err := c.addSelf(a).do()
	return getEntries(v), err
}

func (a *XPendingArgs) remote(c *remoteCall) (i PendingInfo, err error) {
	a.Start, a.End = a.first.Append(nil), a.last.Append(nil)
	v, err := c.addSelf(a).do()
	i.List = reply.Each(func(v reply.Value) PendingEntry {
		return PendingEntry{getID(v.At(0)), string(v.At(1).Text), v.At(2).N, v.At(3).N}
	})(v)
	return i, err
}

// remote runs XREAD on a remote server. It first resolves "$" to a concrete ID, so that a retry on a new connection
// does not skip entries added in between.
func (a *XReadArgs) remote(c *remoteCall) ([]StreamRead, error) {
	if a.HasCount = a.Count > 0; string(a.IDs[0]) == "$" {
		c.Blocking = false
		v, err := c.add("xrevrange", a.Keys[0].B, bytesOf("+"), bytesOf("-"), bytesOf("COUNT"), formatInt(1)).do()
		if err != nil {
			return nil, err
		}
		a.IDs, c.Commands, c.Blocking = [][]byte{getID(v.At(0).At(0)).Append(nil)}, nil, true
	}
	return singleStreamReply(c.addSelf(a).do())
}

func (a *XReadGroupArgs) remote(c *remoteCall) ([]StreamRead, error) {
	a.HasGroup, a.HasCount = true, a.Count > 0
	if c.Blocking = string(a.IDs[0]) == ">"; !c.Blocking && a.MaxDeliveries > 0 {
		return singleStreamReply(c.eval(readPendingScript, a.Group, a.Consumer, a.IDs[0], formatInt(a.MaxDeliveries)))
	}
	return singleStreamReply(c.addSelf(a).do())
}

// readPendingScript reads the consumer's next pending entry that has been delivered fewer than ARGV[4] times.
var readPendingScript = NewLua(`local key, group, consumer, behind = KEYS[1], ARGV[1], ARGV[2], ARGV[3]
while true do
 local p = redis.pcall('XPENDING', key, group, '(' .. behind, '+', 1, consumer)[1]
 if not p or p[4] < tonumber(ARGV[4]) then break end
 behind = p[1]
end
return redis.call('XREADGROUP', 'GROUP', group, consumer, 'COUNT', 1, 'STREAMS', key, behind)`)

func (a *XAckArgs) remote(c *remoteCall) (int64, error) {
	if a.Consumer == nil {
		v, err := c.addSelf(a).do()
		return v.N, err
	}
	v, err := c.eval(ackOwnedScript, a.Group, a.Consumer, a.IDs[0])
	return v.N, err
}

// ackOwnedScript acknowledges an entry if the consumer still owns it.
var ackOwnedScript = NewLua(`local p = redis.pcall('XPENDING', KEYS[1], ARGV[1], ARGV[3], ARGV[3], 1, ARGV[2])
if p[1] or p.err then return redis.call('XACK', KEYS[1], ARGV[1], ARGV[3]) end
return 0`)

// remote emulates XCLAIM on a remote server with a script that claims an entry only if it is already pending for
// a.Consumer. The caller must have set a.OwnedOnly and exactly one entry ID; other forms are not supported.
func (a *XClaimArgs) remote(c *remoteCall) (Claimed, error) {
	v, err := c.eval(claimOwnedScript, a.Group, a.Consumer, a.ids[0].Append(nil))
	return Claimed{Entries: reply.Each(func(v reply.Value) stream.Entry { return stream.Entry{ID: getID(v)} })(v)}, err
}

var claimOwnedScript = NewLua(`if not redis.call('XPENDING', KEYS[1], ARGV[1], ARGV[3], ARGV[3], 1, ARGV[2])[1] then return {} end
return redis.call('XCLAIM', KEYS[1], ARGV[1], ARGV[2], 0, ARGV[3], 'JUSTID')`)

// remote emulates XAUTOCLAIM on a remote server with a script that claims at most one entry.
func (a *XAutoClaimArgs) remote(c *remoteCall) (Claimed, error) {
	v, err := c.eval(autoClaimScript, a.Group, a.Consumer, a.start.Append(nil), formatInt(a.MaxScanned), formatInt(a.MinIdle), formatInt(a.MaxDeliveries))
	return Claimed{Next: getID(v.At(0)), Entries: getEntries(v.At(1))}, err
}

var autoClaimScript = NewLua(`local looks, idle, tries, got = tonumber(ARGV[4]), tonumber(ARGV[5]), tonumber(ARGV[6]), {}
for i, p in ipairs(redis.call('XPENDING', KEYS[1], ARGV[1], ARGV[3], '+', looks + 1)) do
 if got[1] or i > looks then return {p[1], got} end
 if p[3] >= idle and (tries <= 0 or p[4] < tries) then got = redis.call('XCLAIM', KEYS[1], ARGV[1], ARGV[2], ARGV[5], p[1]) end
end
return {'0-0', got}`)
