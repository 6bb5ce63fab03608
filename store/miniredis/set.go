package miniredis

// members runs a command that counts members of a set, of which there may be none.
func (t *tx) members(name, key string, members []string) int {
	if t.checkType(key, "set"); len(members) == 0 {
		return 0
	}
	return t.doKey(name, key, members).int()
}

// SetAdd adds to a set, and returns how many members are new.
func (db *RedisDB) SetAdd(k string, elems ...string) (int, error) {
	return direct(db, func(t *tx) int { return t.members("SADD", k, elems) })
}

// SRem removes from a set, and returns how many members were there, or ErrKeyNotFound.
func (db *RedisDB) SRem(k string, fields ...string) (int, error) {
	return direct(db, func(t *tx) int { return t.mustExist(k).members("SREM", k, fields) })
}

// Members returns all of a set, sorted, or ErrKeyNotFound.
func (db *RedisDB) Members(k string) ([]string, error) {
	return direct(db, func(t *tx) []string { return t.mustExist(k).do("SMEMBERS", k).texts() })
}

// IsMember returns whether a set has a member, or ErrKeyNotFound.
func (db *RedisDB) IsMember(k, v string) (bool, error) {
	return direct(db, func(t *tx) bool { return t.mustExist(k).do("SISMEMBER", k, v).int() == 1 })
}

// SCard is how many members a set has.
func (db *RedisDB) SCard(key string) (int, error) {
	return direct(db, func(t *tx) int { return t.do("SCARD", key).int() })
}

// SRandMember picks a member of a set, "" if there is none.
func (db *RedisDB) SRandMember(key string) (string, error) {
	return direct(db, func(t *tx) string { return t.do("SRANDMEMBER", key).text() })
}
