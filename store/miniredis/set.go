package miniredis

// members runs the named set command, SADD or SREM, and returns its count. If members is empty, it only checks the
// type of key and returns 0.
func (t *tx) members(name, key string, members []string) int {
	t.checkType(key, "set")
	if len(members) == 0 {
		return 0
	}
	return t.doKey(name, key, members).int()
}

// SetAdd adds elems to the set at k and returns the number of new members.
func (db *RedisDB) SetAdd(k string, elems ...string) (int, error) {
	return direct(db, func(t *tx) int { return t.members("SADD", k, elems) })
}

// SRem removes members from the set at k and returns the number removed, or ErrKeyNotFound.
func (db *RedisDB) SRem(k string, fields ...string) (int, error) {
	return direct(db, func(t *tx) int { return t.mustExist(k).members("SREM", k, fields) })
}

// Members returns the sorted members of the set at k, or ErrKeyNotFound.
func (db *RedisDB) Members(k string) ([]string, error) {
	return direct(db, func(t *tx) []string { return t.mustExist(k).do("SMEMBERS", k).texts() })
}

// IsMember reports whether v is a member of the set at k. It returns ErrKeyNotFound if k does not exist.
func (db *RedisDB) IsMember(k, v string) (bool, error) {
	return direct(db, func(t *tx) bool { return t.mustExist(k).do("SISMEMBER", k, v).int() == 1 })
}

// SCard returns the number of members of the set at key.
func (db *RedisDB) SCard(key string) (int, error) {
	return direct(db, func(t *tx) int { return t.do("SCARD", key).int() })
}

// SRandMember returns a random member of the set at key, or "" if key does not exist.
func (db *RedisDB) SRandMember(key string) (string, error) {
	return direct(db, func(t *tx) string { return t.do("SRANDMEMBER", key).text() })
}
