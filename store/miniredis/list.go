package miniredis

// List returns all elements of the list at k, or ErrKeyNotFound.
func (db *RedisDB) List(k string) ([]string, error) {
	return direct(db, func(t *tx) []string { return t.mustExist(k).do("LRANGE", k, "0", "-1").texts() })
}

// Lpush prepends v to the list at k and returns the new length.
func (db *RedisDB) Lpush(k, v string) (int, error) {
	return direct(db, func(t *tx) int { return t.do("LPUSH", k, v).int() })
}

// Push appends v to the list at k and returns the new length.
func (db *RedisDB) Push(k string, v ...string) (int, error) {
	return direct(db, func(t *tx) int {
		if len(v) == 0 {
			return t.do("LLEN", k).int()
		}
		return t.doKey("RPUSH", k, v).int()
	})
}

// Lpop removes and returns the first element of the list at k, or returns ErrKeyNotFound.
func (db *RedisDB) Lpop(k string) (string, error) {
	return direct(db, func(t *tx) string { return t.mustExist(k).do("LPOP", k).text() })
}

// Pop removes and returns the last element of the list at k, or returns ErrKeyNotFound.
func (db *RedisDB) Pop(k string) (string, error) {
	return direct(db, func(t *tx) string { return t.mustExist(k).do("RPOP", k).text() })
}
