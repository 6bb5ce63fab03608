package replica

import (
	"bytes"
	"slices"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/command/replay/eval"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
)

// filterCommand restricts the command argv to part, the subset of keys that is replicated. It returns the command
// to run, or nil if argv affects no replicated key. If the command's result depends on keys that are not
// replicated, it returns engine.ErrKeyNotReplicated and the affected key.
func filterCommand(part *repl.Part, run *replay.Runner, argv [][]byte) (own [][]byte, key []byte, err error) {
	switch {
	case part.Whole(), appliesToAllParts(argv):
		return argv, nil, nil
	case isCommand(argv, "msetex"):
		own, err = replay.FilterMSetEx(argv, func(key []byte) bool { return part.Has(run.DB(), key) })
		return own, nil, err
	case isCommand(argv, "function"):
		return nil, nil, nil
	}

	name, keys, err := keysOf(run, argv)
	if err != nil {
		return nil, nil, err
	}

	// The swap would bring in the keys of a database that this replica does not have.
	if name == "swapdb" && part.HasDB(number(argv[1])) != part.HasDB(number(argv[2])) {
		return nil, []byte("*"), engine.ErrKeyNotReplicated
	}

	inside := func(k engine.Key) bool { return part.Has(k.DB, k.B) }
	outside := func(k engine.Key) bool { return !inside(k) }
	switch {
	case !slices.ContainsFunc(keys, outside) && !byPattern(part, name, argv):
		return argv, nil, nil
	case !slices.ContainsFunc(keys, inside):
		return nil, nil, nil
	}
	return filterMixed(name, argv, keys, inside)
}

// appliesToAllParts reports whether argv names no keys, and is applied unchanged by every partial replica.
func appliesToAllParts(argv [][]byte) bool {
	return isCommand(argv, "select") || isCommand(argv, "cluster") || isCommand(argv, "trimslots")
}

// keysOf returns the name of the command argv and its keys, each with its database.
func keysOf(run *replay.Runner, argv [][]byte) (name string, keys []engine.Key, err error) {
	if isCommand(argv, "eval") {
		names, _, err := eval.Split(argv)
		for _, name := range names {
			keys = append(keys, engine.Key{B: name, DB: run.DB()})
		}
		return "eval", keys, err
	}
	return run.KeysInDatabases(argv)
}

func number(word []byte) int {
	n, _ := arg.ParseInt(word)
	return int(n)
}

// byPattern reports whether argv is a SORT with a BY or GET pattern, which may read keys outside part, the
// replicated subset.
func byPattern(part *repl.Part, name string, argv [][]byte) bool {
	return name == "sort" && len(part.Patterns) > 0 &&
		slices.ContainsFunc(argv[2:], func(w []byte) bool { return bytes.ContainsRune(w, '*') })
}

// filterMixed implements filterCommand for a command that has both replicated and non-replicated keys. The callback
// inside reports whether a key is replicated.
func filterMixed(name string, argv [][]byte, keys []engine.Key, inside func(engine.Key) bool) (own [][]byte, key []byte, err error) {
	dest := keys[len(keys)-1]
	switch name {
	case "del", "unlink", "mset", "msetnx":
		own = [][]byte{argv[0]}
		argsPerKey := (len(argv) - 1) / len(keys)
		for i := range keys {
			if inside(keys[i]) {
				own = append(own, argv[1+i*argsPerKey:][:argsPerKey]...)
			}
		}
		return own, nil, nil
	case "rename", "renamenx", "move":
		own = [][]byte{[]byte("DEL"), argv[1]}
	case "smove":
		own = [][]byte{[]byte("SREM"), argv[1], argv[3]}
	case "rpoplpush", "lmove":
		own = [][]byte{[]byte("RPOP"), argv[1]}
		if isCommand(argv[3:], "left") {
			own[0] = []byte("LPOP")
		}
	case "lmovem", "zmove":
		if own = replay.Pop(argv); own == nil {
			dest = keys[slices.IndexFunc(keys, inside)]
		}
	case "copy", "sort", "georadius", "georadiusbymember":
	case "sdiffstore", "sinterstore", "sunionstore", "zdiffstore", "zinterstore", "zunionstore",
		"zrangestore", "geosearchstore", "bitop", "pfmerge":
		dest = keys[0]
	default:
		// The destination is unknown, so any replicated key may be it.
		dest = keys[slices.IndexFunc(keys, inside)]
	}

	// A replicated destination cannot be computed without its sources. If the destination is not replicated, only the
	// command's effect on the source remains.
	if inside(dest) {
		return nil, dest.B, engine.ErrKeyNotReplicated
	}
	return own, nil, nil
}
