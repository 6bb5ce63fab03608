package miniredis

import "strconv"

// Get returns the string at k, or ErrKeyNotFound.
func (db *RedisDB) Get(k string) (string, error) {
	return direct(db, func(t *tx) string { return t.mustExist(k).checkType(k, "string").do("GET", k).text() })
}

// Set stores the string v at k and removes any TTL. It returns ErrWrongType if k holds another type.
func (db *RedisDB) Set(k, v string) error {
	_, err := direct(db, func(t *tx) reply { return t.checkType(k, "string").do("SET", k, v) })
	return err
}

// Incr adds delta to the integer at k and returns the new value.
func (db *RedisDB) Incr(k string, delta int) (int, error) {
	return direct(db, func(t *tx) int { return t.checkType(k, "string").do("INCRBY", k, strconv.Itoa(delta)).int() })
}

// Incrfloat adds delta to the number at k and returns the new value.
func (db *RedisDB) Incrfloat(k string, delta float64) (float64, error) {
	return direct(db, func(t *tx) float64 { return t.checkType(k, "string").do("INCRBYFLOAT", k, formatFloat(delta)).float() })
}
