package disk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/residedb/reside/persist"
)

// rewriteGain is the number of bytes that rewriting entries must free for each byte that it writes.
const rewriteGain = 4

func (d *Dir) segmentFull() bool {
	s := d.lastSegment()
	return s.size >= d.segmentLimit() && s.after < d.position
}

// compact starts a new segment if the open one is full, and deletes obsolete files. The log must have been prepared.
func (d *Dir) compact() error {
	d.removeGarbage() // first, because the other steps need space

	full := d.segmentFull()
	if full {
		_ = d.closeLog() // all records are durable
		if err := d.startSegment(); err != nil {
			return err
		}
	}

	// trim never deletes the last segment, so a full one can be deleted only now that it has a successor.
	if err := d.trim(); err != nil {
		return err
	}

	ids := d.shardsToRewrite(full)
	if len(ids) == 0 {
		return nil
	}
	if d.rewrite(ids) == nil {
		// Only now are the entries durable in their new place, so that their old segments are obsolete.
		return d.trim()
	}
	return nil // a failed rewrite is too expensive to repeat before the next checkpoint or segment
}

// trim deletes the segments before the oldest entry that is needed.
func (d *Dir) trim() error {
	oldest := d.position
	for _, s := range d.shards {
		if len(s.spans) > 0 {
			oldest = min(oldest, s.spans[0].after)
		}
	}

	// The files are only listed here. prepare deletes them after it has written the manifest, which then holds the
	// votes and snapshot names that may have been recorded nowhere but in these segments.
	for len(d.segments) > 1 && d.segments[1].after <= oldest {
		d.garbage = append(d.garbage, d.segments[0].file())
		d.segments = d.segments[1:]
		d.manifestStale = true
	}
	d.updateSize()
	return d.prepare()
}

// shardsToRewrite returns the shards whose entries are worth appending again so that old segments can be deleted.
// Shards with committed entries qualify only if committed is true or the log has too many fragments: while the caller
// takes checkpoints, their turn is likely to come soon.
func (d *Dir) shardsToRewrite(committed bool) []int {
	ids := slices.Sorted(maps.Keys(d.shards))
	var pinning, best []int
	var cost, gain int64
	limit := d.segmentLimit()
	fragmented := d.Fragments() > MaxFragments

	for i, next := range d.segments[1:] {
		for _, id := range ids {
			s := d.shards[id]
			if len(s.spans) == 0 || s.spans[0].after < d.segments[i].after || s.spans[0].after >= next.after {
				continue
			}
			if !committed && !fragmented && s.State.Commit > s.Snapshot.Meta.GetIndex() {
				return best
			}
			pinning = append(pinning, id)
			cost += s.entryBytes()
		}

		gain += d.segments[i].size
		worthwhile := gain >= max(cost*rewriteGain, limit)
		cheapDefragment := fragmented && cost <= limit
		if worthwhile || cheapDefragment {
			best = pinning
		}
	}
	return best
}

// rewrite reads the entries of the given shards from the log and appends them again.
func (d *Dir) rewrite(ids []int) error {
	shards, err := d.readEntries(ids)
	if err != nil {
		return err
	}

	var updates []Update
	for _, id := range ids {
		entries := shards[id].Entries
		b := d.shards[id].bounds()

		// An update replaces all entries from its first one on, so an incomplete list would truncate the shard's log.
		if uint64(len(entries)) != b.last-b.snapshot || !consecutive(entries, b.snapshot+1) {
			return missingEntries(id)
		}
		updates = append(updates, Update{Shard: id, State: d.shards[id].State, Entries: entries})
	}
	return d.write(updates)
}

// readEntries reads the entries of the given shards, each of which must have some.
func (d *Dir) readEntries(ids []int) (map[int]*Shard, error) {
	shards := map[int]*Shard{}
	first := d.position
	last := int64(0)
	for _, id := range ids {
		s := d.shards[id]
		shards[id] = &Shard{Snapshot: s.Snapshot}
		first = min(first, s.spans[0].after)
		last = max(last, s.spans[len(s.spans)-1].after)
	}

	segments := slices.DeleteFunc(slices.Clone(d.segments), func(s segment) bool { return s.after > last })
	log, _ := openLog(d.fs, segments)
	complete := false
	_, err := replay(context.Background(), log, first, func(u *Update, after int64) {
		if s := shards[u.Shard]; s != nil && after <= last {
			s.appendEntries(u.Entries)
			complete = after == last
		}
	})

	// Replay takes a corrupt last record for a torn write, and reports no error.
	if err == nil && !complete {
		err = fmt.Errorf("%w: log record %d is unreadable", persist.ErrCorrupt, last+1)
	}
	return shards, errors.Join(err, log.Close())
}

// removeGarbage removes the files in d.garbage that are not in use. A file that cannot be removed, such as an open
// snapshot on Windows, remains listed.
func (d *Dir) removeGarbage() {
	d.garbage = slices.DeleteFunc(d.garbage, func(file string) bool {
		if d.inUse(file) {
			return true
		}
		err := d.fs.Remove(file)
		return err == nil || errors.Is(err, fs.ErrNotExist)
	})
}

func (d *Dir) inUse(file string) bool {
	snapshot := strings.TrimSuffix(file, sumsSuffix)
	for id, s := range d.shards {
		if s.Snapshot.File == snapshot {
			return true
		}
		if isQuarantine(file) && slices.Contains(quarantineNames(id, s.Member), file) {
			return true
		}
	}
	return slices.ContainsFunc(d.segments, func(s segment) bool { return s.file() == file })
}
