package miniredis

// List returns all of a list, or ErrKeyNotFound.
func (db *RedisDB) List(k string) ([]string, error) {
	return direct(db, func(t *tx) []string { return t.mustExist(k).do("LRANGE", k, "0", "-1").texts() })
}

// Lpush adds at the front of a list, and returns its length.
func (db *RedisDB) Lpush(k, v string) (int, error) {
	return direct(db, func(t *tx) int { return t.do("LPUSH", k, v).int() })
}

// Push adds at the back of a list, and returns its length.
func (db *RedisDB) Push(k string, v ...string) (int, error) {
	return direct(db, func(t *tx) int {
		if len(v) == 0 {
			return t.do("LLEN", k).int()
		}
		return t.doKey("RPUSH", k, v).int()
	})
}

// Lpop takes the first element of a list and returns it, or ErrKeyNotFound.
func (db *RedisDB) Lpop(k string) (string, error) {
	return direct(db, func(t *tx) string { return t.mustExist(k).do("LPOP", k).text() })
}

// Pop takes the last element of a list and returns it, or ErrKeyNotFound.
func (db *RedisDB) Pop(k string) (string, error) {
	return direct(db, func(t *tx) string { return t.mustExist(k).do("RPOP", k).text() })
}
