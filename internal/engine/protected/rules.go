package protected

import "github.com/residedb/reside/internal/effect"

// This file says which keys each special rule of the engine applies to. The engine calls nothing else in this package,
// so it does not know what the keys are for.

// NeverEvicted reports whether a key with the given name and data type is exempt from eviction. That applies to the keys
// of tables and queues, to the fencing token counters of locks, and to [UnfinishedCopy].
func NeverEvicted(name []byte, kind uint8) bool {
	return Match(name, kind) || string(name) == UnfinishedCopy
}

// NeverEvictedValue reports whether a string that has a TTL and the given value is exempt from eviction, whatever its
// name. That applies to held locks.
func NeverEvictedValue(value []byte) bool { return IsLockValue(value) }

// MayHaveHistory reports whether readers may ask for earlier versions of the named key. That applies to the keys of
// tables. It is called for writes, so it checks only the end of the name, and is true for some other keys too.
func MayHaveHistory(name []byte) bool { return MayBeTable(name) }

// NeverPacked reports whether a collection with the given name and data type stays an object even while it is small. A
// history needs that. The other keys of tables and queues are few and busy, so packing them would only cost time.
func NeverPacked(name []byte, kind uint8) bool { return MayHaveHistory(name) || Match(name, kind) }

// CompactedOnWrite reports whether a write to the named hash starts its compaction if it is fragmented. That applies to
// tables: a new index makes every record longer, so no block that it frees would be used again.
func CompactedOnWrite(name []byte) bool { return isTable(name) }

// LexEncoded reports whether the named sorted set gets the lexicographic encoding once it is large. That applies to
// tables, and to a staged key that will be renamed to a table's, because converting it only then would take O(n).
func LexEncoded(name []byte) bool {
	if isTable(name) {
		return true
	}
	final, isStaged := CutStaged(string(name))
	return isStaged && isTable([]byte(final))
}

// ReplayedInBatches reports whether a recovery may collect the changes to the named sorted set, if that has the
// lexicographic encoding. That applies to the declared keys.
func ReplayedInBatches(name []byte) bool { return Match(name, effect.ZSet) }

// MergedWith returns the keys that a merge must move in the same transaction as the key with the given name and data
// type, which is among them. That applies to the keys of one table or queue. For other keys it returns nil.
func MergedWith(name []byte, kind uint8) []Group {
	if !Match(name, kind) {
		return nil
	}
	return Groups(name)
}

// MergedByMaximum reports whether a merge retains the higher of the two numbers in the named string. That applies to the
// fencing token counters, because with a lower one a lock could issue a token again.
func MergedByMaximum(name []byte) bool {
	_, ok := Lock.Parse(name)
	return ok
}

func isTable(name []byte) bool {
	_, ok := Table.Parse(name)
	return ok
}
