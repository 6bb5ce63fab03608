package miniredis

// ZAdd gives a member of a sorted set a score, and reports whether the member is new.
func (db *RedisDB) ZAdd(k string, score float64, member string) (bool, error) {
	return direct(db, func(t *tx) bool { return t.do("ZADD", k, formatFloat(score), member).int() == 1 })
}

// ZRem removes a member, and returns whether it was there, or ErrKeyNotFound.
func (db *RedisDB) ZRem(k, member string) (bool, error) {
	return direct(db, func(t *tx) bool { return t.mustExist(k).do("ZREM", k, member).int() == 1 })
}

// ZMembers returns the members in the order of their scores, or ErrKeyNotFound.
func (db *RedisDB) ZMembers(k string) ([]string, error) {
	return direct(db, func(t *tx) []string { return t.mustExist(k).do("ZRANGE", k, "0", "-1").texts() })
}

// SortedSet returns the scores by member, or ErrKeyNotFound.
func (db *RedisDB) SortedSet(k string) (map[string]float64, error) {
	return direct(db, func(t *tx) map[string]float64 {
		scores := map[string]float64{}
		for _, member := range t.mustExist(k).do("ZRANGE", k, "0", "-1").texts() {
			scores[member] = t.do("ZSCORE", k, member).float()
		}
		return scores
	})
}

// ZScore returns the score of a member, 0 for one that is not there, or ErrKeyNotFound.
func (db *RedisDB) ZScore(k, member string) (float64, error) {
	return direct(db, func(t *tx) float64 { return t.mustExist(k).do("ZSCORE", k, member).float() })
}

// ZMScore is ZScore of several members.
func (db *RedisDB) ZMScore(k string, members []string) ([]float64, error) {
	return direct(db, func(t *tx) []float64 {
		if t.mustExist(k).checkType(k, "zset"); len(members) == 0 {
			return []float64{}
		}
		return each(t.doKey("ZMSCORE", k, members), reply.float)
	})
}
