package lua

import (
	"math"
	"time"
)

// RedisVersion is the Redis version reported to scripts by default. redisVersionNum is its numeric form.
const (
	RedisVersion    = "7.2.6"
	redisVersionNum = 7<<16 | 2<<8 | 6
)

// New returns an interpreter with Redis's Lua libraries and sandbox.
func New() *Interp {
	in := &Interp{json: &jsonConfig{}, random: &Random{}, startTime: time.Now(), version: redisVersionNum}
	in.heap = &heap{in: in, next: math.MaxInt, limit: DefaultMemory}
	in.poll = in.checkContext
	in.stack = newStack(in)
	in.next = funcOf(&function{native: baseNext})
	in.inext = funcOf(&function{native: nextIndex})
	in.keys = in.newTable(0, 0)
	in.argv = in.newTable(0, 0)

	base := in.baseGlobals()
	api := in.redisAPI()
	in.addLibrary(api, redisLibrary())
	setAPI(base, api)
	in.callGlobals = in.seal(base.copy())
	base.setStr(constant("KEYS"), tableOf(in.keys))
	base.setStr(constant("ARGV"), tableOf(in.argv))
	in.evalGlobals = in.seal(base)

	load := in.redisAPI()
	in.addLibrary(load, library{"log": redisLog, "register_function": redisRegister})
	load.meta = in.strictMetatable()
	in.loadGlobals = in.newTable(0, 2)
	setAPI(in.loadGlobals, load)
	in.seal(in.loadGlobals)

	in.keys.readOnly = false
	in.argv.readOnly = false
	return in
}

// setAPI stores api in globals as "redis" and, as Valkey does, also as "server".
func setAPI(globals, api *table) {
	globals.setStr(constant("redis"), tableOf(api))
	globals.setStr(constant("server"), tableOf(api))
}

// baseGlobals returns a new table of all globals except redis, server, KEYS and ARGV.
func (in *Interp) baseGlobals() *table {
	t := in.addLibrary(in.newTable(0, 32), baseLibrary())
	in.add(t, "string", stringLibrary())
	in.add(t, "table", tableLibrary())
	in.add(t, "math", mathLibrary())
	in.add(t, "coroutine", coroutineLibrary())
	in.add(t, "bit", bitLibrary())
	in.add(t, "struct", structLibrary())
	in.add(t, "os", library{"clock": osClock})
	t.setStr(constant("cjson"), tableOf(in.jsonTable(in.json)))
	t.setStr(constant("cmsgpack"), tableOf(msgpackTable(in)))
	t.setStr(newStr("_VERSION"), text(newStr("Lua 5.1")))
	t.setStr(newStr("_G"), tableOf(t))

	m := t.getStr(constant("math")).table()
	m.setStr(newStr("pi"), number(3.141592653589793))
	m.setStr(newStr("huge"), number(math.Inf(1)))
	s := t.getStr(constant("string"))
	s.table().setStr(newStr("gfind"), s.table().getStr(constant("gmatch"))) // the old name of gmatch
	in.stringMeta = in.newTable(0, 1)
	in.stringMeta.setStr(nameIndex, s)
	return t
}

func (in *Interp) add(t *table, name string, l library) {
	t.setStr(constant(name), tableOf(in.addLibrary(in.newTable(0, len(l)), l)))
}

// redisAPI returns a new Lua table for the global "redis". The table holds only the constants, such as
// redis.LOG_DEBUG, which are available even while a function library is loading. It has no functions yet.
func (in *Interp) redisAPI() *table {
	t := in.newTable(0, 32)
	for i, name := range []string{"LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING"} {
		t.setStr(newStr(name), number(float64(i)))
	}
	for name, n := range map[string]float64{"REPL_NONE": 0, "REPL_AOF": replAOF, "REPL_SLAVE": replReplica, "REPL_REPLICA": replReplica,
		"REPL_ALL": replAOF | replReplica, "REDIS_VERSION_NUM": redisVersionNum} {
		t.setStr(newStr(name), number(n))
	}
	t.setStr(newStr("REDIS_VERSION"), text(newStr(RedisVersion)))
	return t
}

// strictMetatable returns a metatable that raises an error when a script reads an undefined global.
func (in *Interp) strictMetatable() *table {
	m := in.newTable(0, 1)
	m.setStr(nameIndex, funcOf(&function{native: func(in *Interp, args []value) []value {
		name, _ := toText(arg(args, 2))
		in.fail("Script attempted to access nonexistent global variable '%s'", name)
		return nil
	}}))
	return m
}

// seal makes globals and all tables reachable from it read-only, and makes reading an undefined global an error. It
// returns globals.
func (in *Interp) seal(globals *table) *table {
	globals.meta = in.strictMetatable()
	in.stringMeta.freeze()
	globals.freeze()
	return globals
}

func (t *table) freeze() {
	if t == nil || t.readOnly {
		return
	}
	t.readOnly = true
	t.meta.freeze()
	for k, v, at := t.entryFrom(0); !k.isNil(); k, v, at = t.entryFrom(at) {
		if v.bits == kindTable {
			v.table().freeze()
		}
	}
}

// copy returns a shallow copy of t in which fields that refer to t itself, such as _G, refer to the copy.
func (t *table) copy() *table {
	c := &table{heap: t.heap}
	for k, v, at := t.entryFrom(0); !k.isNil(); k, v, at = t.entryFrom(at) {
		if v.ptr == tableOf(t).ptr && v.bits == kindTable {
			v = tableOf(c)
		}
		c.set(k, v)
	}
	return c
}

func osClock(in *Interp, args []value) []value {
	return return1(args, number(time.Since(in.startTime).Seconds()))
}
