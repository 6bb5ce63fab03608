package miniredis

import "cmp"

// StreamEntry is an entry of a stream.
type StreamEntry struct {
	ID     string   // "milliseconds-sequence"
	Values []string // alternating fields and values
}

func (t *tx) entries(key string) []StreamEntry {
	return each(t.do("XRANGE", key, "-", "+"), func(r reply) StreamEntry {
		return StreamEntry{r.at(0).text(), r.at(1).texts()}
	})
}

// XAdd appends an entry to the stream at k and returns its ID. If id is "" or "*", the ID is generated from the
// wall clock.
func (db *RedisDB) XAdd(k, id string, values []string) (string, error) {
	return direct(db, func(t *tx) string { return t.doKey("XADD", k, append([]string{cmp.Or(id, "*")}, values...)).text() })
}

// Stream returns all entries of the stream at k in order. It returns no entries if k does not exist.
func (db *RedisDB) Stream(k string) ([]StreamEntry, error) {
	return direct(db, func(t *tx) []StreamEntry { return t.entries(k) })
}
