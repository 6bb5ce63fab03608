package command

import (
	"cmp"
	"context"

	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/engine"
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
	a.Start = a.first.Append(nil)
	a.End = a.last.Append(nil)
	v, err := c.addSelf(a).do()
	return getEntries(v), err
}

func (a *XPendingArgs) remote(c *remoteCall) (i PendingInfo, err error) {
	if string(a.Consumer) == ReleasedConsumer { // a replica may list messages that have been claimed
		c.Info = &pendingOnPrimary
	}
	a.Start = a.first.Append(nil)
	a.End = a.last.Append(nil)
	v, err := c.addSelf(a).do()
	i.List = reply.Each(func(v reply.Value) PendingEntry {
		return PendingEntry{getID(v.At(0)), string(v.At(1).Text), v.At(2).N, v.At(3).N}
	})(v)
	return i, err
}

// NewestRemoteID returns the ID of the newest entry of a stream on t's server, or the zero ID if it has none. The
// request is sent as a part of XREAD, so that it reads no outdated copy and outlasts an outage.
func NewestRemoteID(ctx context.Context, t *Target, k engine.Key) (EntryID, error) {
	if client, _ := t.Client(); client.InTx(ctx) {
		return EntryID{}, engine.ErrInTx
	}
	info := &XRead.Base().Info
	keys := []engine.Key{k}
	c := newRemoteCall(ctx, t, info, keys)
	v, err := c.add("xrevrange", k.B, bytesOf("+"), bytesOf("-"), bytesOf("COUNT"), formatInt(1)).do()
	if err != nil {
		return EntryID{}, remoteError(err, info, keys)
	}
	return getID(v.At(0).At(0)), nil
}

// remote runs XREAD on a remote server. The ID must not be "$", with which a retry would skip entries.
func (a *XReadArgs) remote(c *remoteCall) ([]StreamRead, error) {
	a.HasCount = a.Count > 0
	return singleStreamReply(c.addSelf(a).do())
}

// getDeliveries returns the delivery count that a script has appended to the first of the entries v, or 0.
func getDeliveries(v reply.Value) int64 { return v.At(0).At(2).N }

func (a *XReadGroupArgs) remote(c *remoteCall) ([]StreamRead, error) {
	a.HasGroup = true
	a.HasCount = a.Count > 0
	c.Blocking = string(a.IDs[0]) == ">"
	c.ReturnsOnTimeout = a.Redeliver
	var v reply.Value
	var err error
	if !c.Blocking && a.MaxDeliveries > 0 {
		v, err = c.eval(readPendingScript, a.Group, a.Consumer, a.IDs[0], formatInt(a.MaxDeliveries))
	} else {
		v, err = c.addSelf(a).do()
	}
	all, err := singleStreamReply(v, err)
	switch r := &all[0]; {
	case c.Blocking:
		r.Deliveries = 1
	case len(r.Entries) > 0:
		r.Deliveries = getDeliveries(v.At(0).At(1))
		if r.Deliveries == 0 {
			r.Deliveries = a.askDeliveries(c, r.Entries[0].ID)
		}
	}
	return all, err
}

// pendingOnPrimary describes an XPENDING that must not be sent to a replica.
var pendingOnPrimary = Info{Name: "xpending", Group: "stream"}

// askDeliveries returns the delivery count of the entry id, which the call c has just delivered again. The entry must
// reach the caller even if XPENDING fails, so the result is then the lowest possible count.
func (a *XReadGroupArgs) askDeliveries(c *remoteCall, id stream.ID) int64 {
	c.Info = &pendingOnPrimary
	c.Commands = c.Commands[:0]
	c.Script = nil
	v, _ := c.add("xpending", a.Keys[0].B, a.Group, id.Append(nil), id.Append(nil), formatInt(1)).do()
	return cmp.Or(v.At(0).At(3).N, 2)
}

// readPendingScript reads the consumer's next pending entry that has been delivered fewer than ARGV[4] times.
var readPendingScript = NewLua(`local key, group, consumer, after, p = KEYS[1], ARGV[1], ARGV[2], ARGV[3]
while true do
 p = redis.pcall('XPENDING', key, group, '(' .. after, '+', 1, consumer)[1]
 if not p or p[4] < tonumber(ARGV[4]) then break end
 after = p[1]
end
local read = redis.call('XREADGROUP', 'GROUP', group, consumer, 'COUNT', 1, 'STREAMS', key, after)
if p then read[1][2][1][3] = p[4] + 1 end
return read`)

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

// remote emulates XCLAIM on a remote server with a script that claims an entry only if it is pending for a.Owner.
// The caller must have set a.Owner and exactly one entry ID. The only supported option is JUSTID.
func (a *XClaimArgs) remote(c *remoteCall) (Claimed, error) {
	if a.JustID {
		v, err := c.eval(claimOwnedScript, a.Group, a.Consumer, a.ids[0].Append(nil), a.Owner, bytesOf("JUSTID"))
		return Claimed{Entries: reply.Each(func(v reply.Value) stream.Entry { return stream.Entry{ID: getID(v)} })(v)}, err
	}
	c.ReturnsOld = true
	v, err := c.eval(claimOwnedScript, a.Group, a.Consumer, a.ids[0].Append(nil), a.Owner)
	if v.N == -1 {
		return Claimed{Deleted: []stream.ID{a.ids[0]}}, err
	}
	return Claimed{Entries: getEntries(v), Deliveries: getDeliveries(v)}, err
}

// claimOwnedScript returns the reply of XCLAIM. Without JUSTID, it returns -1 if the entry has been deleted.
var claimOwnedScript = NewLua(`local p = redis.call('XPENDING', KEYS[1], ARGV[1], ARGV[3], ARGV[3], 1, ARGV[4])[1]
if not p then return {} end
local got = redis.call('XCLAIM', KEYS[1], ARGV[1], ARGV[2], 0, ARGV[3], unpack(ARGV, 5))
if not got[1] and not ARGV[5] then return -1 end
if type(got[1]) == 'table' then got[1][3] = p[4] + 1 end
return got`)

// remote emulates XAUTOCLAIM on a remote server with a script that claims at most one entry.
func (a *XAutoClaimArgs) remote(c *remoteCall) (Claimed, error) {
	v, err := c.eval(autoClaimScript, a.Group, a.Consumer, a.start.Append(nil), formatInt(a.MaxScanned), formatInt(a.MinIdle), formatInt(a.MaxDeliveries))
	return Claimed{
		Next:       getID(v.At(0)),
		Entries:    getEntries(v.At(1)),
		Deliveries: getDeliveries(v.At(1)),
		Deleted:    reply.Each(getID)(v.At(2)),
		Exhausted:  getID(v.At(3)),
	}, err
}

// autoClaimScript also claims entries that XNACK has released, whose idle time is -1. The optional ARGV[7] replaces
// the idle times: it lists the IDs of the abandoned entries, each between spaces.
var autoClaimScript = NewLua(`local looks, idle, tries, got = tonumber(ARGV[4]), tonumber(ARGV[5]), tonumber(ARGV[6]), {}
local deleted, exhausted = {}, '0-0'
for i, p in ipairs(redis.call('XPENDING', KEYS[1], ARGV[1], ARGV[3], '+', looks + 1)) do
 if got[1] or i > looks then return {p[1], got, deleted, exhausted} end
 local abandoned = p[3] < 0 or p[3] >= idle
 if ARGV[7] then abandoned = string.find(ARGV[7], ' ' .. p[1] .. ' ', 1, true) end
 if abandoned and tries > 0 and p[4] >= tries then
  exhausted = p[1]
 elseif abandoned then
  got = redis.call('XCLAIM', KEYS[1], ARGV[1], ARGV[2], 0, p[1])
  if got[1] then got[1][3] = math.min(p[4] + 1, 2^53) else table.insert(deleted, p[1]) end
 end
end
return {'0-0', got, deleted, exhausted}`)

func (a *LagArgs) remote(c *remoteCall) (lag int64, err error) {
	v, err := c.eval(lagScript, a.Group)
	for lag = v.At(0).N; err == nil && len(v.Elems) == 3; lag += v.At(0).N {
		c.Commands = nil
		v, err = c.eval(countPageScript, v.At(1).Text, v.At(2).Text)
	}
	return lag, err
}

// luaCountPage defines a function that counts the entries after one ID and up to another. It reads at most 1,000, so
// that it does not block the server. It returns the count and, if there may be more, its next two arguments.
var luaCountPage = `local function countPage(after, last)
 if after == '` + stream.Max.String() + `' then return {0} end
 local page = redis.call('XRANGE', KEYS[1], '(' .. after, last, 'COUNT', 1000)
 if #page < 1000 then return {#page} end
 return {#page, page[#page][1], last}
end
`

var countPageScript = NewLua(luaCountPage + `return countPage(ARGV[1], ARGV[2])`)

// lagScript counts the first page of entries after a group's position. If there are more, it prefers the lag that
// XINFO GROUPS reports, provided that the stream still has all its entries: in Redis 7.0 the figure stays too high once
// unread entries have been trimmed. XPENDING fails if there is no such group.
var lagScript = NewLua(luaCountPage + `redis.call('XPENDING', KEYS[1], ARGV[1], '-', '+', 0)
local last = redis.call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', 1)[1]
for _, g in ipairs(redis.call('XINFO', 'GROUPS', KEYS[1])) do
 if last and g[2] == ARGV[1] then
  local result = countPage(g[8], last[1])
  if result[2] and g[12] then
   local info = redis.call('XINFO', 'STREAM', KEYS[1])
   if info[11] == 'entries-added' and info[12] == info[2] then return {g[12]} end
  end
  return result
 end
end
return {0}`)

func (a *XTrimArgs) remote(c *remoteCall) (int64, error) {
	if a.Acknowledged {
		v, err := c.eval(trimAcknowledgedScript)
		return v.N, err
	}
	v, err := c.addSelf(a).do()
	return v.N, err
}

// trimAcknowledgedScript is the remote form of stream.Stream.Acknowledged. It compares IDs as padded text, because
// Lua's numbers have only 53 bits.
var trimAcknowledgedScript = NewLua(`local key, needed = KEYS[1]
if redis.call('XLEN', key) == 0 then return 0 end
local function padded(id) return (id:gsub('%d+', function(n) return string.rep('0', 20 - #n) .. n end)) end
local function need(entry)
 if entry and (not needed or padded(entry[1]) < padded(needed)) then needed = entry[1] end
end
local groups = redis.call('XINFO', 'GROUPS', key)
if #groups == 0 then return 0 end
for _, g in ipairs(groups) do
 need(redis.call('XPENDING', key, g[2], '-', '+', 1)[1])
 if g[8] ~= '` + stream.Max.String() + `' then need(redis.call('XRANGE', key, '(' .. g[8], '+', 'COUNT', 1)[1]) end
end
if needed then return redis.call('XTRIM', key, 'MINID', needed) end
return redis.call('XTRIM', key, 'MAXLEN', 0)`)
