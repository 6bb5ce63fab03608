package lock

import (
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/hashslot"
)

// channel receives the key of each released lock that has waiters. release.lua has it as a literal.
const channel = "reside:lock:released"

// floors is the number of floors in a local store. A single one would serialize the acquisitions of all locks.
const floors = 16

// The text before the hash tag of a lock's keys, and the text after the hash tag of a counter.
const (
	nameStart  = string(protected.Lock)
	counterEnd = "}:" + protected.Token
)

// names holds the names of a lock's keys, each with the prefix. The package comment describes them.
type names struct{ prefix, key, counter, floor, waiting, queue string }

// newNames returns the names for a lock. All but the floor are in the same cluster slot. They cannot use key as their
// hash tag, because it may be empty or contain braces.
func newNames(prefix, key string) names {
	n := names{prefix: prefix, key: prefix + key}
	slot := hashslot.KeySlot([]byte(n.key))
	var buf [10]byte
	tag := string(strconv.AppendInt(buf[:0], int64(hashslot.Tag(slot)), 10))
	floor := strconv.Itoa(slot % floors)

	// The names share one allocation.
	all := prefix + nameStart + tag + counterEnd +
		prefix + nameStart + "floor" + floor + counterEnd +
		prefix + nameStart + tag + "}:waiting:" + key +
		prefix + nameStart + tag + "}:queue:" + key
	next := func(size int) (name string) {
		name, all = all[:len(prefix)+size], all[len(prefix)+size:]
		return name
	}
	n.counter = next(len(nameStart+counterEnd) + len(tag))
	n.floor = next(len(nameStart+"floor"+counterEnd) + len(floor))
	n.waiting = next(len(nameStart+"}:waiting:") + len(tag) + len(key))
	n.queue = all
	return n
}

func (n names) turn() string {
	return strings.TrimSuffix(n.counter, protected.Token) + "turn:" + n.key[len(n.prefix):]
}

func (n names) channel() string { return n.prefix + channel }

// hasStrayBrace reports whether prefix would prevent the hash tag after it from taking effect, without having its own.
func hasStrayBrace(prefix string) bool {
	_, afterBrace, hasBrace := strings.Cut(prefix, "{")
	return hasBrace && strings.IndexByte(afterBrace, '}') <= 0
}
