package zset

// Encoding returns the name that OBJECT ENCODING reports.
func (z *ZSet) Encoding() string {
	if z.big != nil {
		return "skiplist"
	}
	return "listpack"
}

// Restore converts the set back to an earlier encoding during a rollback.
func (z *ZSet) Restore(encoding string) {
	if z.big != nil && encoding == "listpack" {
		z.shrink()
	}
}

// grow converts the set from a sorted slice to a hash table and a B+tree.
func (z *ZSet) grow() {
	items := z.small.items
	z.small = small{}
	z.big = newBig()
	for i := range items {
		e := items[i].entry()
		z.big.put(e.Member, e.Score)
	}
}

// shrink converts the set from a hash table and a B+tree to a sorted slice.
func (z *ZSet) shrink() {
	var s small
	z.Each(0, true, func(e Entry) bool {
		s.items = append(s.items, item{e.Score, string(e.Member)})
		s.names += int64(len(e.Member))
		return true
	})
	z.small = s
	z.big = nil
}

// Large reports whether the set uses the large encoding, even if it has since shrunk.
func (z *ZSet) Large() bool { return z.big != nil }
