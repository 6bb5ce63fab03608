package miniredis

import (
	"strconv"
	"time"
)

// FlushAll empties all databases.
func (m *Miniredis) FlushAll() { directOrZero(m.db(), func(t *tx) reply { return t.do("FLUSHALL") }) }

// SwapDB exchanges the keys of two databases, and reports whether there are such.
func (m *Miniredis) SwapDB(i, j int) bool {
	return directOrZero(m.db(), func(t *tx) bool { return t.do("SWAPDB", strconv.Itoa(i), strconv.Itoa(j)).text() == "OK" })
}

// Copy puts a copy of a key, with its time to live, in the place of another, or returns ErrKeyNotFound.
func (m *Miniredis) Copy(srcDB int, src string, destDB int, dest string) error {
	_, err := direct(m.DB(srcDB), func(t *tx) reply {
		if t.mustExist(src); srcDB == destDB && src == dest {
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

// Keys are all keys, sorted.
func (db *RedisDB) Keys() []string {
	return directOrZero(db, func(t *tx) []string { return append([]string{}, t.do("KEYS", "*").texts()...) })
}

// Exists reports whether the key is there.
func (db *RedisDB) Exists(k string) bool {
	return directOrZero(db, func(t *tx) bool { return t.do("EXISTS", k).int() == 1 })
}

// Type is what TYPE says, but "hll" for a HyperLogLog and "" for no key.
func (db *RedisDB) Type(k string) string {
	return directOrZero(db, func(t *tx) string { return t.kind(k) })
}

// Del deletes a key, and reports whether it was there.
func (db *RedisDB) Del(k string) bool {
	return directOrZero(db, func(t *tx) bool { return t.do("DEL", k).int() == 1 })
}

// Unlink does what Del does.
func (db *RedisDB) Unlink(k string) bool {
	return directOrZero(db, func(t *tx) bool { return t.do("UNLINK", k).int() == 1 })
}

// TTL is the time that a key has to live, 0 if it has none.
func (db *RedisDB) TTL(k string) time.Duration {
	return directOrZero(db, func(t *tx) time.Duration { return t.do("PTTL", k).ttl() })
}

// SetTTL gives a key that is there a time to live, a millisecond at least.
func (db *RedisDB) SetTTL(k string, ttl time.Duration) {
	directOrZero(db, func(t *tx) reply { return t.do("PEXPIRE", k, formatTTL(ttl)) })
}
