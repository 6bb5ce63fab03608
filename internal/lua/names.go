package lua

var typeNumber = newStr("number")

// constants holds interned strings that scripts and libraries use often, so that table lookups can match them by
// pointer.
var constants = func() map[string]*str {
	m := map[string]*str{}
	for _, s := range []string{"redis", "server",
		"call", "pcall", "KEYS", "ARGV", "tonumber", "tostring", "type", "unpack", "ipairs", "pairs", "next",
		"table", "insert", "remove", "concat", "getn", "sort", "string", "format", "sub", "len", "match", "find", "gsub", "gmatch", "rep", "math", "floor",
		"ceil", "max", "min", "cjson", "encode", "decode", "null", "cmsgpack", "pack", "struct", "size", "bit", "band", "bor", "error", "assert", "select",
		"err", "ok", "n", "status_reply", "error_reply", "sha1hex", "setmetatable", "map", "set", "double", "big_number", "verbatim_string",
		"GET", "SET", "DEL", "HGET", "HSET", "HMGET", "HDEL", "INCR", "INCRBY", "EXPIRE", "PEXPIRE", "EXISTS", "ZADD", "ZREM", "ZCARD", "TIME"} {
		m[s] = newStr(s)
	}
	return m
}()

// constant returns s as an immutable Lua string that interpreters can share. If s is in the table of predefined
// constants, it returns that instance instead of allocating a new one.
func constant(s string) *str {
	if c := constants[s]; c != nil {
		return c
	}
	return newStr(s)
}

// The names of the metatable fields that the interpreter looks up.
var (
	nameIndex     = newStr("__index")
	nameNewIndex  = newStr("__newindex")
	nameCall      = newStr("__call")
	nameEq        = newStr("__eq")
	nameLt        = newStr("__lt")
	nameLe        = newStr("__le")
	nameLen       = newStr("__len")
	nameConcat    = newStr("__concat")
	nameUnm       = newStr("__unm")
	nameMetatable = newStr("__metatable")
	nameToString  = newStr("__tostring")
)

// arithNames holds the arithmetic metamethod names, indexed by op - expAdd.
var arithNames = [...]*str{newStr("__add"), newStr("__sub"), newStr("__mul"), newStr("__div"), newStr("__mod"), newStr("__pow")}
