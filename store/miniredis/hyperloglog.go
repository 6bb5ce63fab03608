package miniredis

// hlls fails the transaction with ErrNotValidHllValue if one of keys exists and is not a HyperLogLog. It returns t
// for chaining.
func (t *tx) hlls(keys ...string) *tx {
	for _, k := range keys {
		if t.checkType(k, "hll").err != nil {
			t.err = ErrNotValidHllValue
		}
	}
	return t
}

// HllAdd adds elems to the HyperLogLog at k. It returns 1 if the HyperLogLog changed, and 0 otherwise.
func (db *RedisDB) HllAdd(k string, elems ...string) (int, error) {
	return direct(db, func(t *tx) int { return t.checkType(k, "hll").doKey("PFADD", k, elems).int() })
}

// HllCount returns the sum of the estimated cardinalities of the HyperLogLogs at keys; PFCOUNT, in contrast,
// estimates their union. It returns ErrNotValidHllValue if a key holds another type.
func (db *RedisDB) HllCount(keys ...string) (int, error) {
	return direct(db, func(t *tx) int {
		sum := 0
		for _, k := range keys {
			sum += t.hlls(k).do("PFCOUNT", k).int()
		}
		return sum
	})
}

// HllMerge merges the HyperLogLogs at sourceKeys into destKey. It returns ErrNotValidHllValue if a key holds
// another type.
func (db *RedisDB) HllMerge(destKey string, sourceKeys ...string) error {
	_, err := direct(db, func(t *tx) reply { return t.hlls(destKey).hlls(sourceKeys...).doKey("PFMERGE", destKey, sourceKeys) })
	return err
}
