package wal

import (
	"fmt"
	"math"

	"github.com/residedb/reside/persist"
)

// link is one segment in a chain. Only its records up to position limit are valid.
type link struct {
	fileName
	limit int64
}

// chainOf returns the log segments to read for the records that have the given history ID and follow the given
// position. Each segment's limit is the position at which the next one starts. Segments are selected by file name;
// their headers are checked when they are read.
func chainOf(names []fileName, history string, after int64) (chain []link, err error) {
	kept := liveSegments(names, history)
	if len(kept) == 0 {
		return nil, nil
	}
	if kept[0].position > after {
		return nil, fmt.Errorf("%w: the log has no records up to position %d, but replay needs every record after position %d",
			persist.ErrGap, kept[0].position, after)
	}
	for i, n := range kept {
		limit := int64(math.MaxInt64)
		if i+1 < len(kept) {
			limit = kept[i+1].position
		}
		if limit > after || i+1 == len(kept) {
			chain = append(chain, link{n, limit})
		}
	}
	return chain, nil
}

// readResult describes where the reading of a chain stopped.
type readResult struct {
	at         int   // index of the segment in the chain
	offset     int64 // byte offset in that segment
	last       int64 // the position of the last record
	durable    int64 // last position known to be durable; at most last
	torn       int64 // length of the torn tail that may be truncated
	corruption *persist.CorruptionError
	gap        bool // the corruption is only that an intact segment ends before the next one starts

	salt  uint64 // checksum salt of the segment
	tip   extent // location of the last record's effects; the offset is 0 if there is no record
	clock int64  // clock of the last record
}

// conclude classifies the point at which r stopped reading as a clean end, a torn tail or corruption. last is true
// for the final segment, the only one that may have a torn tail.
func (r *reader) conclude(last bool) (e readResult, err error) {
	e = readResult{
		offset:  r.offset,
		last:    r.last,
		durable: min(r.durable, r.last),
		salt:    r.salt,
		tip:     r.tip,
		clock:   r.clock,
	}
	switch {
	case r.last >= r.limit:
		// The next segment supersedes the rest of the file, so its contents do not matter.
	case !last:
		e.gap = r.offset == r.size
		e.corruption = r.corrupt(fmt.Sprintf("the next segment starts after position %d, but this one ends at %d",
			r.limit, r.last))
	default:
		e.corruption, err = r.checkTornTail()
		if e.corruption == nil {
			e.torn = r.size - r.offset
		}
	}
	return e, err
}
