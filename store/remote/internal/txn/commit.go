package txn

import (
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
)

// A guard is a condition on a stream's consumer groups that must still hold at the commit. With the query "HGET field"
// it is a condition on one field of a hash instead. If its digest starts with commandGuard, the query is any read-only
// command without its key.
type guard struct {
	key    []byte
	query  Args // the arguments of XPENDING after the key, a name for that group's position, or none for all groups
	digest []byte
}

// commandGuard marks the digest of a command's result. The scripts repeat it.
const commandGuard = "="

// observeLua defines observe, which returns the digest of a guard and the reply of its XPENDING.
// A digest covers the IDs, owners and delivery counts of pending entries, but not their idle times.
const observeLua = `local function observe(key, ...)
 local parts = {}
 local function add(x) x = tostring(x) parts[#parts+1] = #x .. ':' .. x end
 local function pending(...)
  local entries = redis.pcall('XPENDING', key, ...)
  if entries.err then add(entries.err:match('^%S*')) end
  for _, e in ipairs(entries) do add(e[1]) add(e[2]) add(e[4]) end
  return entries
 end
 local entries = false
 if select('#', ...) == 2 then
  entries = redis.call('HGET', key, (select(2, ...)))
  if entries then add(entries) end
 elseif select('#', ...) > 1 then
  entries = pending(...)
 elseif ... then
  entries = pending(..., '-', '+', 0)
  for _, g in ipairs(redis.pcall('XINFO', 'GROUPS', key)) do
   if g[2] == ... then entries = {g[8]} add(g[8]) end
  end
 else
  for _, g in ipairs(redis.pcall('XINFO', 'GROUPS', key)) do
   for i = 2, 8, 2 do add(g[i]) end
   pending(g[2], '-', '+', g[6])
  end
 end
 return redis.sha1hex(table.concat(parts)), entries
end
`

func observeCommand(key []byte, query Args) Args {
	return eval(observeLua+`return {observe(KEYS[1], unpack(ARGV))}`, key, query...)
}

// observeCommandLua defines observeCommand, which returns the digest of a command's result.
const observeCommandLua = `local function observeCommand(key, name, ...)
 local result = redis.call(name, key, ...)
 if type(result) == 'number' then result = string.format('%d', result) end
 if type(result) ~= 'table' then result = {result or nil} end
 for i, element in ipairs(result) do result[i] = #element .. ':' .. element end
 return '=' .. redis.sha1hex(table.concat(result))
end
`

// commitLua returns 0 if a guard does not hold. Otherwise it runs the commands and returns 1. ARGV is the number of
// guards, the guards (digest, key, query) and the commands, each preceded by its number of arguments.
//
// A script cannot be undone, so it checks all commands before it runs the first.
const commitLua = observeLua + observeCommandLua + `local at = 2
for _ = 1, tonumber(ARGV[1]) do
 local n, digest = tonumber(ARGV[at]), ARGV[at + 1]
 local check = digest:sub(1, 1) == '=' and observeCommand or observe
 if check(unpack(ARGV, at + 2, at + n)) ~= digest then return 0 end
 at = at + n + 1
end
local function each(f)
 local i = at
 while i <= #ARGV do
  local n = tonumber(ARGV[i])
  f(unpack(ARGV, i + 1, i + n))
  i = i + n + 1
 end
end
local denied
each(function(name, ...) if not redis.acl_check_cmd(name, ...) then denied = name end end)
if denied then return redis.error_reply("NOPERM this user has no permissions to run '" .. denied .. "' on its keys") end
each(redis.call)
return 1`

// maxScriptArgs is the length of the longest command that the commit script passes to redis.call. Lua's stack holds
// 8,000 values.
const maxScriptArgs = 3002

// Writes returns the write commands that the transaction has queued for its commit.
func (t *Tx) Writes() []Args { return t.queue }

// Commit returns the commands that the caller must send between MULTI and EXEC to validate the transaction and
// apply its writes. Pass the reply of EXEC to [Tx.Committed] to learn whether it succeeded. If allowOOM is true,
// any writes are one script, which a full server accepts.
func (t *Tx) Commit(allowOOM bool) ([]Args, error) {
	t.deferExpirations()
	if len(t.queue) == 0 || (len(t.guards) == 0 && !allowOOM) {
		return append(t.Validate(), t.queue...), nil
	}
	// The shebang makes the server refuse the script as a whole if it cannot write.
	shebang := "#!lua flags=allow-oom\n"
	if !allowOOM && t.MayGrow() {
		shebang = "#!lua\n"
	}
	script := t.guardedScript("EVAL", shebang+commitLua)
	for _, w := range t.queue {
		pieces, err := split(w)
		if err != nil {
			return nil, err
		}
		for _, piece := range pieces {
			script = append(append(script, formatInt(int64(len(piece)))), piece...)
		}
	}
	return []Args{script}, nil
}

// MayGrow reports whether a full server rejects one of the transaction's writes.
func (t *Tx) MayGrow() bool {
	return slices.ContainsFunc(t.queue, func(w Args) bool {
		named, _ := t.config.Commands().FindCalled(w)
		return named == nil || named.Meta().Flags.Has(command.DenyOOM)
	})
}

// Validate returns the commands, to be sent between MULTI and EXEC, that check the transaction's guards. Unlike
// [Tx.Commit], it omits the transaction's writes.
func (t *Tx) Validate() []Args {
	if len(t.guards) == 0 {
		return nil
	}
	return []Args{t.guardedScript("EVAL_RO", commitLua)}
}

// Committed reports whether exec, the reply of EXEC, shows that the transaction had no conflict with another
// client.
func (t *Tx) Committed(exec reply.Value) bool {
	return exec.NotNull() && (len(t.guards) == 0 || exec.At(0).N == 1)
}

func (t *Tx) guardedScript(name, source string) Args {
	script := append(stringArgs(name, source), formatInt(int64(len(t.keys))))
	for _, k := range t.keys {
		script = append(script, k.B)
	}
	script = append(script, formatInt(int64(len(t.guards))))
	for _, g := range t.guards {
		script = append(append(script, formatInt(int64(2+len(g.query))), g.digest, g.key), g.query...)
	}
	return script
}

// split divides the command w into shorter commands with the same effect if it has too many arguments for a Lua
// script to pass to redis.call. It returns an error if such a command cannot be divided.
func split(w Args) (pieces []Args, err error) {
	header := 2
	switch name := nameOf(w); {
	case len(w) <= maxScriptArgs:
		return []Args{w}, nil
	case name == "xack":
		header = 3
	case name == "zadd" || name == "geoadd":
		header = len(w) - len(skipFlags(w[2:]))
	case !slices.Contains([]string{"hset", "hdel", "sadd", "srem", "zrem", "lpush", "rpush", "lpushx", "rpushx", "xdel"}, name):
		return nil, fmt.Errorf("%w: %s has %d arguments, too many for the Lua script that commits a transaction that uses a table or a consumer group, or adds a unique job", command.ErrRemoteUnsupported, w[0], len(w)-1)
	}
	for args := range slices.Chunk(w[header:], maxScriptArgs-2) { // a multiple of 2 and 3 keeps pairs and triples whole
		pieces = append(pieces, slices.Concat(w[:header], args))
	}
	return pieces, nil
}
