package miniredis

// ZAdd sets the score of member in the sorted set at k and reports whether the member is new.
func (db *RedisDB) ZAdd(k string, score float64, member string) (bool, error) {
	return direct(db, func(t *tx) bool { return t.do("ZADD", k, formatFloat(score), member).int() == 1 })
}

// ZRem removes member from the sorted set at k and reports whether it existed. It returns ErrKeyNotFound if k does
// not exist.
func (db *RedisDB) ZRem(k, member string) (bool, error) {
	return direct(db, func(t *tx) bool { return t.mustExist(k).do("ZREM", k, member).int() == 1 })
}

// ZMembers returns the members of the sorted set at k, ordered by score, or ErrKeyNotFound.
func (db *RedisDB) ZMembers(k string) ([]string, error) {
	return direct(db, func(t *tx) []string { return t.mustExist(k).do("ZRANGE", k, "0", "-1").texts() })
}

// SortedSet returns the sorted set at k as a map from member to score, or ErrKeyNotFound.
func (db *RedisDB) SortedSet(k string) (map[string]float64, error) {
	return direct(db, func(t *tx) map[string]float64 {
		scores := map[string]float64{}
		for _, member := range t.mustExist(k).do("ZRANGE", k, "0", "-1").texts() {
			scores[member] = t.do("ZSCORE", k, member).float()
		}
		return scores
	})
}

// ZScore returns the score of member, or 0 if it is not in the sorted set at k. It returns ErrKeyNotFound if k does
// not exist.
func (db *RedisDB) ZScore(k, member string) (float64, error) {
	return direct(db, func(t *tx) float64 { return t.mustExist(k).do("ZSCORE", k, member).float() })
}

// ZMScore is like ZScore but returns the scores of several members.
func (db *RedisDB) ZMScore(k string, members []string) ([]float64, error) {
	return direct(db, func(t *tx) []float64 {
		t.mustExist(k).checkType(k, "zset")
		if len(members) == 0 {
			return []float64{}
		}
		return each(t.doKey("ZMSCORE", k, members), reply.float)
	})
}
