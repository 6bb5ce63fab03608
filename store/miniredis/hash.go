package miniredis

import (
	"strconv"
	"time"
)

// hash deletes key unless it holds a hash, so that a following hash command cannot fail on its type. It returns t
// for chaining.
func (t *tx) hash(key string) *tx {
	if t.kind(key) != "hash" {
		t.do("DEL", key)
	}
	return t
}

// setFields runs the named hash command with options followed by the field-value pairs in fv. It ignores a trailing
// field without a value, and does nothing if fv has no complete pair.
func (t *tx) setFields(name, key string, fv []string, options ...string) reply {
	if len(fv) < 2 {
		return reply{}
	}
	return t.hash(key).doKey(name, key, append(options, fv[:len(fv)&^1]...))
}

// HGet returns the value of field f in the hash at k, or "" if it does not exist.
func (db *RedisDB) HGet(k, f string) string {
	return directOrZero(db, func(t *tx) string { return t.do("HGET", k, f).text() })
}

// HKeys returns the fields of a hash, sorted, or ErrKeyNotFound.
func (db *RedisDB) HKeys(k string) ([]string, error) {
	return direct(db, func(t *tx) []string { return t.mustExist(k).do("HKEYS", k).texts() })
}

// HSet sets fields of the hash at k. fv alternates fields and values. A key of another type is replaced.
func (db *RedisDB) HSet(k string, fv ...string) {
	directOrZero(db, func(t *tx) reply { return t.setFields("HSET", k, fv) })
}

// HSetEX is like HSet but also sets the TTL of the fields.
func (db *RedisDB) HSetEX(key string, ttl time.Duration, fv ...string) {
	directOrZero(db, func(t *tx) reply {
		return t.setFields("HSETEX", key, fv, "PX", formatTTL(ttl), "FIELDS", strconv.Itoa(len(fv)/2))
	})
}

// HDel deletes field f from the hash at k. Deleting the last field deletes the key.
func (db *RedisDB) HDel(k, f string) {
	directOrZero(db, func(t *tx) reply { return t.do("HDEL", k, f) })
}

// HIncr adds delta to the integer in field f and returns the new value. A key of another type is replaced.
func (db *RedisDB) HIncr(k, f string, delta int) (int, error) {
	return direct(db, func(t *tx) int { return t.hash(k).do("HINCRBY", k, f, strconv.Itoa(delta)).int() })
}

// HIncrfloat is like HIncr for floating-point numbers.
func (db *RedisDB) HIncrfloat(k, f string, delta float64) (float64, error) {
	return direct(db, func(t *tx) float64 { return t.hash(k).do("HINCRBYFLOAT", k, f, formatFloat(delta)).float() })
}

// HExpire sets the TTL of a hash field and reports whether the field exists.
func (db *RedisDB) HExpire(key, field string, ttl time.Duration) bool {
	return directOrZero(db, func(t *tx) bool {
		return t.do("HPEXPIRE", key, formatTTL(ttl), "FIELDS", "1", field).at(0).int() == 1
	})
}

// HPersist removes the TTL of a hash field and reports whether it had one.
func (db *RedisDB) HPersist(key, field string) bool {
	return directOrZero(db, func(t *tx) bool { return t.do("HPERSIST", key, "FIELDS", "1", field).at(0).int() == 1 })
}

// HTTL returns the remaining TTL of a hash field, or 0 if it has none.
func (db *RedisDB) HTTL(key, field string) time.Duration {
	return directOrZero(db, func(t *tx) time.Duration { return t.do("HPTTL", key, "FIELDS", "1", field).at(0).ttl() })
}
