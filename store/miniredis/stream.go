package miniredis

import "cmp"

// StreamEntry is an entry of a stream.
type StreamEntry struct {
	ID     string   // "milliseconds-number"
	Values []string // fields and values in turn
}

func (t *tx) entries(key string) []StreamEntry {
	return each(t.do("XRANGE", key, "-", "+"), func(r reply) StreamEntry { return StreamEntry{r.at(0).text(), r.at(1).texts()} })
}

// XAdd adds an entry and returns its id, which is made from the time of day for "" and "*".
func (db *RedisDB) XAdd(k, id string, values []string) (string, error) {
	return direct(db, func(t *tx) string { return t.doKey("XADD", k, append([]string{cmp.Or(id, "*")}, values...)).text() })
}

// Stream returns all entries in their order, none for a key that is not there.
func (db *RedisDB) Stream(k string) ([]StreamEntry, error) {
	return direct(db, func(t *tx) []StreamEntry { return t.entries(k) })
}
