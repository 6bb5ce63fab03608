package miniredis

import (
	"strconv"
	"time"
)

// hash deletes the key if it is of another type.
func (t *tx) hash(key string) *tx {
	if t.kind(key) != "hash" {
		t.do("DEL", key)
	}
	return t
}

// setFields runs a command that ends with fields and values, if there is a whole pair of them.
func (t *tx) setFields(name, key string, fv []string, options ...string) reply {
	if len(fv) < 2 {
		return reply{}
	}
	return t.hash(key).doKey(name, key, append(options, fv[:len(fv)&^1]...))
}

// HGet is the value of a field, "" if there is none.
func (db *RedisDB) HGet(k, f string) string {
	return directOrZero(db, func(t *tx) string { return t.do("HGET", k, f).text() })
}

// HKeys returns the fields of a hash, sorted, or ErrKeyNotFound.
func (db *RedisDB) HKeys(k string) ([]string, error) {
	return direct(db, func(t *tx) []string { return t.mustExist(k).do("HKEYS", k).texts() })
}

// HSet writes fields and values, given in turn. It replaces a key of another type.
func (db *RedisDB) HSet(k string, fv ...string) {
	directOrZero(db, func(t *tx) reply { return t.setFields("HSET", k, fv) })
}

// HSetEX is HSet of fields with a time to live.
func (db *RedisDB) HSetEX(key string, ttl time.Duration, fv ...string) {
	directOrZero(db, func(t *tx) reply {
		return t.setFields("HSETEX", key, fv, "PX", formatTTL(ttl), "FIELDS", strconv.Itoa(len(fv)/2))
	})
}

// HDel deletes a field, and with the last one the key.
func (db *RedisDB) HDel(k, f string) {
	directOrZero(db, func(t *tx) reply { return t.do("HDEL", k, f) })
}

// HIncr adds to the integer in a field, and returns the sum. It replaces a key of another type.
func (db *RedisDB) HIncr(k, f string, delta int) (int, error) {
	return direct(db, func(t *tx) int { return t.hash(k).do("HINCRBY", k, f, strconv.Itoa(delta)).int() })
}

// HIncrfloat is HIncr for any number.
func (db *RedisDB) HIncrfloat(k, f string, delta float64) (float64, error) {
	return direct(db, func(t *tx) float64 { return t.hash(k).do("HINCRBYFLOAT", k, f, formatFloat(delta)).float() })
}

// HExpire gives a field a time to live, and reports whether the field is there.
func (db *RedisDB) HExpire(key, field string, ttl time.Duration) bool {
	return directOrZero(db, func(t *tx) bool { return t.do("HPEXPIRE", key, formatTTL(ttl), "FIELDS", "1", field).at(0).int() == 1 })
}

// HPersist takes a field's time to live away, and reports whether it had one.
func (db *RedisDB) HPersist(key, field string) bool {
	return directOrZero(db, func(t *tx) bool { return t.do("HPERSIST", key, "FIELDS", "1", field).at(0).int() == 1 })
}

// HTTL is the time that a field has to live, 0 if it has none.
func (db *RedisDB) HTTL(key, field string) time.Duration {
	return directOrZero(db, func(t *tx) time.Duration { return t.do("HPTTL", key, "FIELDS", "1", field).at(0).ttl() })
}
