package miniredis

import "time"

// FlushDB is [RedisDB.FlushDB] in the selected database.
func (m *Miniredis) FlushDB() { m.db().FlushDB() }

// Keys is [RedisDB.Keys] in the selected database.
func (m *Miniredis) Keys() []string { return m.db().Keys() }

// Exists is [RedisDB.Exists] in the selected database.
func (m *Miniredis) Exists(k string) bool { return m.db().Exists(k) }

// Type is [RedisDB.Type] in the selected database.
func (m *Miniredis) Type(k string) string { return m.db().Type(k) }

// Del is [RedisDB.Del] in the selected database.
func (m *Miniredis) Del(k string) bool { return m.db().Del(k) }

// Unlink is [RedisDB.Unlink] in the selected database.
func (m *Miniredis) Unlink(k string) bool { return m.db().Unlink(k) }

// TTL is [RedisDB.TTL] in the selected database.
func (m *Miniredis) TTL(k string) time.Duration { return m.db().TTL(k) }

// SetTTL is [RedisDB.SetTTL] in the selected database.
func (m *Miniredis) SetTTL(k string, ttl time.Duration) { m.db().SetTTL(k, ttl) }

// Get is [RedisDB.Get] in the selected database.
func (m *Miniredis) Get(k string) (string, error) { return m.db().Get(k) }

// Set is [RedisDB.Set] in the selected database.
func (m *Miniredis) Set(k, v string) error { return m.db().Set(k, v) }

// Incr is [RedisDB.Incr] in the selected database.
func (m *Miniredis) Incr(k string, delta int) (int, error) { return m.db().Incr(k, delta) }

// Incrfloat is [RedisDB.Incrfloat] in the selected database.
func (m *Miniredis) Incrfloat(k string, delta float64) (float64, error) {
	return m.db().Incrfloat(k, delta)
}

// IncrByFloat is [RedisDB.Incrfloat] in the selected database.
func (m *Miniredis) IncrByFloat(k string, delta float64) (float64, error) {
	return m.db().Incrfloat(k, delta)
}

// PfAdd is [RedisDB.HllAdd] in the selected database.
func (m *Miniredis) PfAdd(k string, elems ...string) (int, error) { return m.db().HllAdd(k, elems...) }

// PfCount is [RedisDB.HllCount] in the selected database.
func (m *Miniredis) PfCount(keys ...string) (int, error) { return m.db().HllCount(keys...) }

// PfMerge is [RedisDB.HllMerge] in the selected database.
func (m *Miniredis) PfMerge(destKey string, sourceKeys ...string) error {
	return m.db().HllMerge(destKey, sourceKeys...)
}

// List is [RedisDB.List] in the selected database.
func (m *Miniredis) List(k string) ([]string, error) { return m.db().List(k) }

// Lpush is [RedisDB.Lpush] in the selected database.
func (m *Miniredis) Lpush(k, v string) (int, error) { return m.db().Lpush(k, v) }

// Push is [RedisDB.Push] in the selected database.
func (m *Miniredis) Push(k string, v ...string) (int, error) { return m.db().Push(k, v...) }

// RPush is [RedisDB.Push] in the selected database.
func (m *Miniredis) RPush(k string, v ...string) (int, error) { return m.db().Push(k, v...) }

// Lpop is [RedisDB.Lpop] in the selected database.
func (m *Miniredis) Lpop(k string) (string, error) { return m.db().Lpop(k) }

// Pop is [RedisDB.Pop] in the selected database.
func (m *Miniredis) Pop(k string) (string, error) { return m.db().Pop(k) }

// RPop is [RedisDB.Pop] in the selected database.
func (m *Miniredis) RPop(k string) (string, error) { return m.db().Pop(k) }

// SetAdd is [RedisDB.SetAdd] in the selected database.
func (m *Miniredis) SetAdd(k string, elems ...string) (int, error) { return m.db().SetAdd(k, elems...) }

// SAdd is [RedisDB.SetAdd] in the selected database.
func (m *Miniredis) SAdd(k string, elems ...string) (int, error) { return m.db().SetAdd(k, elems...) }

// SRem is [RedisDB.SRem] in the selected database.
func (m *Miniredis) SRem(k string, fields ...string) (int, error) { return m.db().SRem(k, fields...) }

// Members is [RedisDB.Members] in the selected database.
func (m *Miniredis) Members(k string) ([]string, error) { return m.db().Members(k) }

// SMembers is [RedisDB.Members] in the selected database.
func (m *Miniredis) SMembers(k string) ([]string, error) { return m.db().Members(k) }

// IsMember is [RedisDB.IsMember] in the selected database.
func (m *Miniredis) IsMember(k, v string) (bool, error) { return m.db().IsMember(k, v) }

// SIsMember is [RedisDB.IsMember] in the selected database.
func (m *Miniredis) SIsMember(k, v string) (bool, error) { return m.db().IsMember(k, v) }

// SCard is [RedisDB.SCard] in the selected database.
func (m *Miniredis) SCard(key string) (int, error) { return m.db().SCard(key) }

// SRandMember is [RedisDB.SRandMember] in the selected database.
func (m *Miniredis) SRandMember(key string) (string, error) { return m.db().SRandMember(key) }

// HGet is [RedisDB.HGet] in the selected database.
func (m *Miniredis) HGet(k, f string) string { return m.db().HGet(k, f) }

// HKeys is [RedisDB.HKeys] in the selected database.
func (m *Miniredis) HKeys(k string) ([]string, error) { return m.db().HKeys(k) }

// HSet is [RedisDB.HSet] in the selected database.
func (m *Miniredis) HSet(k string, fv ...string) { m.db().HSet(k, fv...) }

// HSetEX is [RedisDB.HSetEX] in the selected database.
func (m *Miniredis) HSetEX(key string, ttl time.Duration, fv ...string) {
	m.db().HSetEX(key, ttl, fv...)
}

// HDel is [RedisDB.HDel] in the selected database.
func (m *Miniredis) HDel(k, f string) { m.db().HDel(k, f) }

// HIncr is [RedisDB.HIncr] in the selected database.
func (m *Miniredis) HIncr(k, f string, delta int) (int, error) { return m.db().HIncr(k, f, delta) }

// HIncrBy is [RedisDB.HIncr] in the selected database.
func (m *Miniredis) HIncrBy(k, f string, delta int) (int, error) { return m.db().HIncr(k, f, delta) }

// HIncrfloat is [RedisDB.HIncrfloat] in the selected database.
func (m *Miniredis) HIncrfloat(k, f string, delta float64) (float64, error) {
	return m.db().HIncrfloat(k, f, delta)
}

// HIncrByFloat is [RedisDB.HIncrfloat] in the selected database.
func (m *Miniredis) HIncrByFloat(k, f string, delta float64) (float64, error) {
	return m.db().HIncrfloat(k, f, delta)
}

// HExpire is [RedisDB.HExpire] in the selected database.
func (m *Miniredis) HExpire(key, field string, ttl time.Duration) bool {
	return m.db().HExpire(key, field, ttl)
}

// HPersist is [RedisDB.HPersist] in the selected database.
func (m *Miniredis) HPersist(key, field string) bool { return m.db().HPersist(key, field) }

// HTTL is [RedisDB.HTTL] in the selected database.
func (m *Miniredis) HTTL(key, field string) time.Duration { return m.db().HTTL(key, field) }

// ZAdd is [RedisDB.ZAdd] in the selected database.
func (m *Miniredis) ZAdd(k string, score float64, member string) (bool, error) {
	return m.db().ZAdd(k, score, member)
}

// ZRem is [RedisDB.ZRem] in the selected database.
func (m *Miniredis) ZRem(k, member string) (bool, error) { return m.db().ZRem(k, member) }

// ZMembers is [RedisDB.ZMembers] in the selected database.
func (m *Miniredis) ZMembers(k string) ([]string, error) { return m.db().ZMembers(k) }

// SortedSet is [RedisDB.SortedSet] in the selected database.
func (m *Miniredis) SortedSet(k string) (map[string]float64, error) { return m.db().SortedSet(k) }

// ZScore is [RedisDB.ZScore] in the selected database.
func (m *Miniredis) ZScore(k, member string) (float64, error) { return m.db().ZScore(k, member) }

// ZMScore is [RedisDB.ZMScore] in the selected database.
func (m *Miniredis) ZMScore(k string, members ...string) ([]float64, error) {
	return m.db().ZMScore(k, members)
}

// XAdd is [RedisDB.XAdd] in the selected database.
func (m *Miniredis) XAdd(k, id string, values []string) (string, error) {
	return m.db().XAdd(k, id, values)
}

// Stream is [RedisDB.Stream] in the selected database.
func (m *Miniredis) Stream(k string) ([]StreamEntry, error) { return m.db().Stream(k) }
