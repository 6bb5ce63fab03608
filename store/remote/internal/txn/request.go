package txn

import (
	"slices"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// overwrites reports whether q replaces its keys regardless of their current state, as MSET and a plain SET do. The
// transaction need not watch such keys.
func overwrites(q *command.Request) bool {
	switch q.Info.Name {
	case "mset": // with a TTL it is sent as SETs
		return nameOf(q.Commands[0]) == "mset" || index(q.Commands[0][3:], "KEEPTTL") < 0
	case "set": // with IFEQ it is sent as a script
		reading := []string{"NX", "XX", "GET", "KEEPTTL"}
		return q.Script == nil && !slices.ContainsFunc(reading, func(option string) bool {
			return index(q.Commands[0][3:], option) >= 0
		})
	}
	return false
}

// sourcesOf returns those of keys whose values q reads. For the remaining keys, q needs only their existence, type
// and TTL, so they need not be downloaded.
func sourcesOf(q *command.Request, keys []*key) []*key {
	switch name := q.Info.Name; name {
	case "exists", "type", "touch", "del", "unlink", "rename", "renamenx", "restore", "mset", "msetnx",
		"pexpire", "pexpireat", "persist", "ttl", "pttl", "pexpiretime":
		return nil
	case "set", "delifeq":
		compares := q.Script != nil
		if compares && keys[0].kind != "string" {
			return nil
		}
		if !compares && index(q.Commands[0][3:], "GET") < 0 {
			return nil
		}
	case "copy":
		return keys[:1]
	default:
		if name == "bitop" || strings.HasSuffix(name, "store") {
			return keys[1:]
		}
	}
	return keys
}

// readsGroups reports whether a request may depend on the consumer groups of a stream.
func readsGroups(q *command.Request) bool {
	switch q.Info.Name {
	case "xack", "xclaim", "xautoclaim", "xpending", "xreadgroup", "xinfo|groups", "xinfo|consumers", "copy", "dump":
		return true
	case "xtrim": // the script trims to the acknowledged entries
		return q.Script != nil
	}
	return strings.HasPrefix(q.Info.Name, "xgroup|")
}

// canForward reports whether q can simply be sent to the server, because it is a read whose result the
// transaction's queued writes cannot affect.
func canForward(q *command.Request, keys []*key) bool {
	if !q.Info.Flags.Has(command.ReadOnly) {
		return false
	}
	for _, k := range keys {
		if k.written {
			return false
		}
		if readsGroups(q) && (len(k.replay) > 0 || k.kind == "stream") {
			return false
		}
	}
	if strings.HasPrefix(q.Info.Name, "sort") {
		options := q.Commands[0][2:]
		return index(options, "BY") < 0 && index(options, "GET") < 0
	}
	return true
}

// kindOf returns the type of value on which a command works, as TYPE names it.
func kindOf(info *command.Info) string {
	switch info.Group {
	case "bitmap", "hyperloglog":
		return "string"
	case "sorted_set", "geo":
		return "zset"
	case "json":
		return engine.JSON.String()
	case "bf":
		return engine.Bloom.String()
	}
	return info.Group
}
