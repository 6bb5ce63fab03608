package effect

// ReplInfo is the payload of a SetReplInfo effect: the position in a Redis replication stream that a dataset has
// reached.
type ReplInfo struct {
	Offset  int64  // replication offset, in bytes
	DB      int    // database selected by the stream at Offset
	ID      string // replication ID; "" if unchanged since the previous SetReplInfo effect
	IDState []byte // further replication ID state, opaque to this package

	// Recovery sets the following fields from the log records.
	Wrote    int64 // offset of the last record that changed data; 0 if there is none since IDState was recorded
	Outdated bool  // records without a SetReplInfo effect follow, so Offset is stale
}

// AppendReplInfo appends a SetReplInfo effect with the replication ID and offset in p to effects, and
// returns the extended slice.
func AppendReplInfo(effects []byte, p ReplInfo) []byte {
	var names [][]byte
	if p.ID != "" {
		names = [][]byte{[]byte(p.ID), p.IDState}
	}
	return Append(effects, len(effects) > 0, SetReplInfo, 0, nil, []int64{p.Offset, int64(p.DB)}, names)
}

// Update sets p to the replication ID and offset in ef. It reports false, leaving p unchanged, if ef is not a
// SetReplInfo effect or carries no valid offset.
func (p *ReplInfo) Update(ef *Effect) bool {
	if ef.Op != SetReplInfo || len(ef.Ints) != 2 || ef.Ints[0] < 0 || ef.Ints[1] < 0 {
		return false
	}
	p.Offset = ef.Ints[0]
	p.DB = int(ef.Ints[1])
	if len(ef.Blobs) == 2 {
		p.ID = string(ef.Blobs[0])
		p.IDState = append([]byte(nil), ef.Blobs[1]...)
		p.Wrote = 0
		p.Outdated = false
	}
	return true
}
