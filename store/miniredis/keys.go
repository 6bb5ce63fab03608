package miniredis

import (
	"strconv"
	"time"
)

// FlushAll empties all databases.
func (m *Miniredis) FlushAll() { directOrZero(m.db(), func(t *tx) reply { return t.do("FLUSHALL") }) }

// SwapDB swaps the contents of databases i and j. It returns false if either does not exist.
func (m *Miniredis) SwapDB(i, j int) bool {
	return directOrZero(m.db(), func(t *tx) bool { return t.do("SWAPDB", strconv.Itoa(i), strconv.Itoa(j)).text() == "OK" })
}

// Copy copies the key src and its TTL to dest, replacing any existing value. It returns ErrKeyNotFound if src does
// not exist.
func (m *Miniredis) Copy(srcDB int, src string, destDB int, dest string) error {
	_, err := direct(m.DB(srcDB), func(t *tx) reply {
		t.mustExist(src)
		if srcDB == destDB && src == dest {
			return reply{}
		}
		return t.do("COPY", src, dest, "DB", strconv.Itoa(destDB), "REPLACE")
	})
	return err
}

// FlushDB empties the database.
func (db *RedisDB) FlushDB() {
	directOrZero(db, func(t *tx) reply { return t.do("FLUSHDB") })
}

// Keys returns all keys, sorted.
func (db *RedisDB) Keys() []string {
	return directOrZero(db, func(t *tx) []string { return append([]string{}, t.do("KEYS", "*").texts()...) })
}

// Exists reports whether the key k exists.
func (db *RedisDB) Exists(k string) bool {
	return directOrZero(db, func(t *tx) bool { return t.do("EXISTS", k).int() == 1 })
}

// Type returns the type of k as TYPE does, except that it returns "hll" for a HyperLogLog and "" for a missing key.
func (db *RedisDB) Type(k string) string {
	return directOrZero(db, func(t *tx) string { return t.kind(k) })
}

// Del deletes the key k and reports whether it existed.
func (db *RedisDB) Del(k string) bool {
	return directOrZero(db, func(t *tx) bool { return t.do("DEL", k).int() == 1 })
}

// Unlink is equivalent to Del.
func (db *RedisDB) Unlink(k string) bool {
	return directOrZero(db, func(t *tx) bool { return t.do("UNLINK", k).int() == 1 })
}

// TTL returns the remaining TTL of k, or 0 if it has none.
func (db *RedisDB) TTL(k string) time.Duration {
	return directOrZero(db, func(t *tx) time.Duration { return t.do("PTTL", k).ttl() })
}

// SetTTL sets the TTL of k, if it exists, to ttl or one millisecond, whichever is greater.
func (db *RedisDB) SetTTL(k string, ttl time.Duration) {
	directOrZero(db, func(t *tx) reply { return t.do("PEXPIRE", k, formatTTL(ttl)) })
}
