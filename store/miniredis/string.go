package miniredis

import "strconv"

// Get returns a string, or ErrKeyNotFound.
func (db *RedisDB) Get(k string) (string, error) {
	return direct(db, func(t *tx) string { return t.mustExist(k).checkType(k, "string").do("GET", k).text() })
}

// Set writes a string without a time to live. It does not replace a key of another type.
func (db *RedisDB) Set(k, v string) error {
	_, err := direct(db, func(t *tx) reply { return t.checkType(k, "string").do("SET", k, v) })
	return err
}

// Incr adds to an integer, and returns the sum.
func (db *RedisDB) Incr(k string, delta int) (int, error) {
	return direct(db, func(t *tx) int { return t.checkType(k, "string").do("INCRBY", k, strconv.Itoa(delta)).int() })
}

// Incrfloat adds to a number, and returns the sum.
func (db *RedisDB) Incrfloat(k string, delta float64) (float64, error) {
	return direct(db, func(t *tx) float64 { return t.checkType(k, "string").do("INCRBYFLOAT", k, formatFloat(delta)).float() })
}
