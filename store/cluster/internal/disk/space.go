package disk

import (
	"math"

	"github.com/residedb/reside/internal/persist/vfs"
)

// MaxFragments is the number of fragments above which the log should be compacted, however small it is.
const MaxFragments = 8

// Size returns the size of the log in bytes, without blocking. It includes the open segment, so a checkpoint of all
// shards may leave up to Options.SegmentSize bytes.
func (d *Dir) Size() int64 { return d.size.Load() }

// Fragments returns the number of segments that are far from full, without blocking. Each restart and each failed
// write can add one.
func (d *Dir) Fragments() int64 { return d.fragments.Load() }

// Free returns the bytes that were available on the disk after the last write or Check, without blocking. If the file
// system does not report them, the result is larger than any disk.
func (d *Dir) Free() int64 { return d.free.Load() }

func (d *Dir) updateFree() {
	const unlimited = math.MaxInt64 / 2 // leaves room for sums
	free, ok := vfs.Free(d.fs.FS)
	if !ok {
		free = unlimited
	}
	d.free.Store(min(free, unlimited))
}

func (d *Dir) updateSize() {
	var size, fragments int64
	small := d.segmentLimit() / 4
	for _, s := range d.segments {
		size += s.size
		if s.size < small {
			fragments++
		}
	}
	d.size.Store(size)
	d.fragments.Store(fragments)
}

// segmentLimit returns the size at which a segment is full. Only whole segments can be deleted, so they are smaller
// when the log has little room.
func (d *Dir) segmentLimit() int64 {
	const minSize, minSegments = 64 << 10, 16
	return min(d.segmentSize, max(minSize, (d.Size()+d.Free())/minSegments))
}
