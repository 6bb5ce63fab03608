package miniredis

// hlls fails if one of the keys is something else than a HyperLogLog.
func (t *tx) hlls(keys ...string) *tx {
	for _, k := range keys {
		if t.checkType(k, "hll").err != nil {
			t.err = ErrNotValidHllValue
		}
	}
	return t
}

// HllAdd adds to a HyperLogLog, and returns 1 if that has changed it.
func (db *RedisDB) HllAdd(k string, elems ...string) (int, error) {
	return direct(db, func(t *tx) int { return t.checkType(k, "hll").doKey("PFADD", k, elems).int() })
}

// HllCount is the sum of the estimates of HyperLogLogs, where PFCOUNT has that of their union. Another type is ErrNotValidHllValue.
func (db *RedisDB) HllCount(keys ...string) (int, error) {
	return direct(db, func(t *tx) int {
		sum := 0
		for _, k := range keys {
			sum += t.hlls(k).do("PFCOUNT", k).int()
		}
		return sum
	})
}

// HllMerge adds HyperLogLogs to another. Another type is ErrNotValidHllValue.
func (db *RedisDB) HllMerge(destKey string, sourceKeys ...string) error {
	_, err := direct(db, func(t *tx) reply { return t.hlls(destKey).hlls(sourceKeys...).doKey("PFMERGE", destKey, sourceKeys) })
	return err
}
