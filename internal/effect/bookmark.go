package effect

// ReplInfo is what a Bookmark says: how much of a stream of Redis's replication a content has.
type ReplInfo struct {
	Offset  int64  // bytes of the stream
	DB      int    // that the stream has selected there
	ID      string // of the stream's history; "" for that of the bookmark before
	Lineage []byte // what else is known of that history, opaque here

	// Recovery sets these from the records of the log.
	Wrote    int64 // the offset of the last record that changed data; 0 if none follows Lineage
	Outdated bool  // records without a bookmark follow
}

// AppendBookmark adds a Bookmark to effects.
func AppendBookmark(effects []byte, p ReplInfo) []byte {
	var names [][]byte
	if p.ID != "" {
		names = [][]byte{[]byte(p.ID), p.Lineage}
	}
	return Append(effects, len(effects) > 0, Bookmark, 0, nil, []int64{p.Offset, int64(p.DB)}, names)
}

// Update takes over what a Bookmark says, and reports whether the effect is one that says something.
func (p *ReplInfo) Update(ef *Effect) bool {
	if ef.Op != Bookmark || len(ef.Ints) != 2 || ef.Ints[0] < 0 || ef.Ints[1] < 0 {
		return false
	}
	p.Offset, p.DB = ef.Ints[0], int(ef.Ints[1])
	if len(ef.Blobs) == 2 {
		p.ID, p.Lineage = string(ef.Blobs[0]), append([]byte(nil), ef.Blobs[1]...)
		p.Wrote, p.Outdated = 0, false
	}
	return true
}
