package disk

import (
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
)

// The log may hold values that have been deleted, and compaction waits for it to grow. To remove them, the caller
// calls Seal, writes a snapshot of each shard, and calls Purge.

// HasData reports, without blocking, whether the log may have entries with data that Purge has not removed.
func (d *Dir) HasData() bool { return d.hasData.Load() }

// carriesData reports whether e has data, unlike a membership change or the first entry of a term.
func carriesData(e *pb.Entry) bool { return e.GetType() == pb.EntryNormal && len(e.GetData()) > 0 }

// noteData updates the result of HasData for an update in the batch that starts after the given position.
func (d *Dir) noteData(u *Update, after int64) {
	if slices.ContainsFunc(u.Entries, carriesData) {
		d.lastData = after
		d.hasData.Store(true)
	}
}

// Seal ends the open segment, so that Purge can delete it without copying the entries that are written meanwhile.
func (d *Dir) Seal() error {
	if err := d.Check(); err != nil {
		return err
	}

	// After Open, only prepare makes the replayed records durable, and it needs the log for that.
	if err := d.prepare(); err != nil {
		return err
	}
	d.sealed = d.position
	if d.lastSegment().after == d.position {
		return nil
	}
	_ = d.closeLog() // all records are durable
	return d.prepare()
}

// Purge deletes the segments from before the last Seal. It first appends their entries again that no snapshot covers,
// such as those of a quarantined shard.
func (d *Dir) Purge() error {
	if err := d.Check(); err != nil {
		return err
	}
	defer d.updateFree()

	var pinning []int
	var cost int64
	for _, id := range slices.Sorted(maps.Keys(d.shards)) {
		if s := d.shards[id]; len(s.spans) > 0 && s.spans[0].after < d.sealed {
			pinning = append(pinning, id)
			cost += s.entryBytes()
		}
	}

	// Filling the disk would make the next Write fail.
	if cost > d.Free()/2 {
		return fmt.Errorf("the disk has too little room to move %d bytes of log entries", cost)
	}
	if len(pinning) > 0 {
		if err := d.rewrite(pinning); err != nil {
			return err
		}
	}

	if err := d.trim(); err != nil {
		return err
	}
	d.removeGarbage()
	if len(d.garbage) > 0 {
		return fmt.Errorf("cannot remove %s", d.garbage[0])
	}
	if d.lastData < d.segments[0].after {
		d.hasData.Store(false)
	}
	return nil
}
