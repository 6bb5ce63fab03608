// Package protected declares the keys that are never evicted, because Reside's own packages store their state in them.
// The file rules.go lists all rules that the engine applies to these keys.
//
// The name of such a key has this form, as in "shop:queue:{mail}:ready":
//
//	<prefix><family><tag>}:<suffix>
//
// The user chooses the prefix, which can be any string. The tag is not empty and has no closing brace, and the suffix
// has no colon.
//
// A key is protected if it has a declared name and the data type that is declared for that name. Nothing else is
// known about a key that was loaded from a file or written by a remote client. A program's own key with the same form
// and type is therefore protected too.
//
// The user chooses the whole name of a lock's key, so a held lock is recognized by its value; see [IsLockValue].
//
// To protect another key, add it to the table, and to its [Group] if it has one. Never remove or change a row: released
// versions write these keys.
package protected

import (
	"bytes"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/effect"
)

// A Family identifies the keys of one package. Its value is the text between the prefix and the tag of their names.
type Family string

// The families.
const (
	Queue Family = "queue:{"
	Lock  Family = "reside:lock:{"
	Table Family = "reside:table:{"
)

// The suffixes that other packages refer to. Packages queue and lock describe the contents of the keys.
const (
	Ready     = "ready"
	Scheduled = "scheduled"
	Running   = "running"
	Paused    = "paused"
	Dead      = "dead"
	Token     = "token"
	Records   = "records"
)

// A Key declares one of the keys of a family.
type Key struct {
	Family Family
	Suffix string
	Kind   uint8 // the data type, as package effect numbers it
}

// keys is the table of protected keys.
var keys = [...]Key{
	// A queue's scripts receive its keys in this order.
	{Queue, Ready, effect.List},
	{Queue, Scheduled, effect.ZSet},
	{Queue, Running, effect.Hash},
	{Queue, "leases", effect.ZSet},
	{Queue, "meta", effect.Hash},
	{Queue, Paused, effect.String},
	{Queue, "unique", effect.Hash},
	{Queue, Dead, effect.ZSet},
	{Queue, "errors", effect.ZSet},
	{Queue, "deadmeta", effect.Hash},
	{Queue, "state", effect.Hash},
	{Queue, "limits", effect.ZSet},
	{Queue, "buckets", effect.ZSet},

	// The fencing token counters. The loss of the keys that list a lock's waiters affects only their order.
	{Lock, Token, effect.String},

	// A table's script receives its keys in this order.
	{Table, Records, effect.Hash},
	{Table, "order", effect.ZSet},
}

// kindsByLastByte has a bit for the data type of each declared key, at the last byte of its suffix.
var kindsByLastByte = func() (kinds [256]uint16) {
	for _, k := range keys {
		kinds[k.Suffix[len(k.Suffix)-1]] |= 1 << k.Kind
	}
	return kinds
}()

// Match reports whether a key with the given name and data type is protected.
func Match(name []byte, kind uint8) bool {
	// Eviction calls Match for each victim, so most other keys must be rejected without a search of the table.
	if len(name) == 0 || kindsByLastByte[name[len(name)-1]]&(1<<kind) == 0 {
		return false
	}
	declared, ok := KindOf(name)
	return ok && declared == kind
}

// KindOf returns the data type with which a key of the given name is protected. ok is false if there is none.
func KindOf(name []byte) (kind uint8, ok bool) {
	stem, suffix, ok := cutSuffix(name)
	if !ok {
		return 0, false
	}
	for i := range keys {
		if keys[i].Suffix != string(suffix) {
			continue
		}
		if _, _, ok := keys[i].Family.cutTag(stem); ok {
			return keys[i].Kind, true
		}
	}
	return 0, false
}

// The value of a held lock is LockValuePrefix followed by random text. Never change these constants: released versions
// write such values.
const (
	LockValuePrefix = "reside:lock:"
	LockValueSize   = len(LockValuePrefix) + 26
)

// IsLockValue reports whether value, which is that of a string with a TTL, marks a held lock.
func IsLockValue(value []byte) bool {
	// The length is in the entry's header, so eviction rarely has to load a value.
	return len(value) == LockValueSize && string(value[:len(LockValuePrefix)]) == LockValuePrefix
}

// MayBeTable reports whether name ends as that of a table's key does. It is much faster than Parse.
func MayBeTable(name []byte) bool {
	const records, order = "}:records", "}:order"
	n := len(name)
	if n < len(records) {
		return false
	}
	return string(name[n-len(records):]) == records || string(name[n-len(order):]) == order
}

var tagEscaper = strings.NewReplacer("%", "%25", "}", "%7D")

// Tag returns the tag for the name that a user has given to a queue or a table. Different names have different tags.
func Tag(name string) string {
	if name == "" {
		return "%" // Redis ignores an empty hash tag
	}
	return tagEscaper.Replace(name)
}

var tagUnescaper = strings.NewReplacer("%25", "%", "%7D", "}")

// ParseTag is the inverse of Tag. ok is false if no name has the given tag.
func ParseTag(tag string) (name string, ok bool) {
	if tag == "%" {
		return "", true
	}
	name = tagUnescaper.Replace(tag)
	return name, Tag(name) == tag
}

// Names returns the names of the keys of f that have the given prefix and tag, in the order of the table.
func (f Family) Names(prefix, tag string) []string {
	start := prefix + string(f) + tag + "}:"
	names := make([]string, 0, len(keys))
	for i := range keys {
		if keys[i].Family == f {
			names = append(names, start+keys[i].Suffix)
		}
	}
	return slices.Clip(names)
}

// A Name is the parsed name of a declared key.
type Name struct {
	Key
	Prefix, Tag []byte
}

// Parse splits name into its parts, which alias it. ok is false unless name is that of a key of f. If name can be split
// in several ways, Parse returns the shortest prefix.
func (f Family) Parse(name []byte) (parsed Name, ok bool) {
	stem, suffix, ok := cutSuffix(name)
	if !ok {
		return Name{}, false
	}
	i := slices.IndexFunc(keys[:], func(k Key) bool { return k.Family == f && k.Suffix == string(suffix) })
	if i < 0 {
		return Name{}, false
	}
	prefix, tag, ok := f.cutTag(stem)
	if !ok {
		return Name{}, false
	}
	return Name{keys[i], prefix, tag}, true
}

// cutSuffix splits a name of the form <stem>}:<suffix>.
func cutSuffix(name []byte) (stem, suffix []byte, ok bool) {
	colon := bytes.LastIndexByte(name, ':')
	if colon < 1 || name[colon-1] != '}' {
		return nil, nil, false
	}
	return name[:colon-1], name[colon+1:], true
}

// cutTag splits a stem of the form <prefix><f><tag>.
func (f Family) cutTag(stem []byte) (prefix, tag []byte, ok bool) {
	// A tag has no closing brace, so a family that precedes one is part of the prefix.
	from := bytes.LastIndexByte(stem, '}') + 1
	before, tag, found := bytes.Cut(stem[from:], []byte(f))
	if !found || len(tag) == 0 {
		return nil, nil, false
	}
	return stem[:from+len(before)], tag, true
}
