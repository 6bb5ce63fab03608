package replay

import (
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command/arg"
)

// This file translates the commands of Redis 8.10 and 8.12 that amount to one command of Reside. The others are in
// move.go. HIMPORT needs no translation, because it is propagated as RESTORE.

// ErrMemberTTL is returned for a command for which SetsMemberTTL is true.
var ErrMemberTTL = asynclog.Errorf("the members of a set cannot have TTLs in Reside")

// translate returns the command that has the same keys and effect as argv, apart from the TTLs of set members. The
// result is argv if that needs no translation or is malformed.
func translate(argv [][]byte) [][]byte {
	if len(argv) < 2 {
		return argv
	}
	as := func(name string, args ...[]byte) [][]byte { return append([][]byte{[]byte(name)}, args...) }
	switch name := argv[0]; {
	case len(argv) == 3 && Is(name, "delifeq"): // the condition held on the server
		return as("DEL", argv[1])
	case isMoveReplace(argv):
		return argv[:3]
	case Is(name, "bitroarop"): // a Roaring bitmap is stored as a string
		return as("BITOP", argv[1:]...)
	case len(argv) == 2 && Is(name, "bitconvert"): // creates a missing key
		return as("APPEND", argv[1], []byte{})
	case len(argv) == 4 && Is(name, "bless"):
		return as("EXISTS", argv[2])
	case Is(name, "spersist"), isMemberExpire(name):
		return as("SCARD", argv[1])
	case Is(name, "saddex"):
		if members, _, ok := cutMembers(argv[2:]); ok {
			return append(as("SADD", argv[1]), members...)
		}
	}
	return argv
}

// Blesses reports whether argv protects a key from eviction. Do ignores such a command, because it changes no data.
func Blesses(argv [][]byte) bool { return len(argv) == 4 && Is(argv[0], "bless") && Is(argv[1], "set") }

// SetsMemberTTL reports whether argv gives a TTL to a member of the set argv[1].
func SetsMemberTTL(argv [][]byte) bool {
	if len(argv) < 2 {
		return false
	}
	if !Is(argv[0], "saddex") {
		return isMemberExpire(argv[0])
	}
	_, options, _ := cutMembers(argv[2:])
	return slices.ContainsFunc(options, func(w []byte) bool {
		return Is(w, "pxat") || Is(w, "exat") || Is(w, "px") || Is(w, "ex")
	})
}

func isMemberExpire(name []byte) bool {
	return Is(name, "spexpireat") || Is(name, "sexpireat") || Is(name, "spexpire") || Is(name, "sexpire")
}

// cutMembers separates "MEMBERS count member ..." from the options before and after it.
func cutMembers(args [][]byte) (members, options [][]byte, ok bool) {
	i := slices.IndexFunc(args, func(w []byte) bool { return Is(w, "members") })
	if i < 0 || i+1 == len(args) {
		return nil, nil, false
	}
	rest := args[i+2:]
	n, _ := arg.ParseInt(args[i+1])
	if n < 1 || n > int64(len(rest)) {
		return nil, nil, false
	}
	return rest[:n], slices.Concat(args[:i], rest[n:]), true
}
