package wal

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/residedb/reside/persist"
)

// tailBufferName returns the name of the tail buffer, the memory-mapped file of recent records, for the given
// history ID. It is the name that a temporary file for segment number 0 would have; no real segment has that
// number.
func tailBufferName(history string) string { return fileName{history: history}.String() + tempSuffix }

func isTailBuffer(n fileName, suffix string) bool { return n.number == 0 && suffix == tempSuffix }

// tailBufferNames returns the names of the tail buffer files in the given directory listing.
func tailBufferNames(all []string) (names []string) {
	for _, s := range all {
		if n, suffix, ok := parseName(s); ok && isTailBuffer(n, suffix) {
			names = append(names, s)
		}
	}
	return names
}

// maxTailBufferSize is the maximum number of bytes read from a tail buffer file.
const maxTailBufferSize = tailHeaderSize + maxBlocks*tailBlockSize

// readTailBuffer returns the header and contents of the tail buffer file for the given history ID. ok is false if
// the file is missing or invalid.
func readTailBuffer(from files, history string) (h tailHeader, b []byte, ok bool, err error) {
	f, err := from.open(tailBufferName(history))
	if errors.Is(err, fs.ErrNotExist) {
		return h, nil, false, nil
	}
	if err != nil {
		return h, nil, false, err
	}
	size, err := f.Size()
	if err == nil {
		b = make([]byte, min(size, maxTailBufferSize))
		err = readFull(f, b, 0)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return h, nil, false, err
	}
	h, ok, err = parseTailHeader(b)
	return h, b, ok && h.history == history, err
}

// eachTailEntry calls f for every intact entry in b, the contents of a tail buffer file.
func eachTailEntry(b []byte, salt uint64, f func(tailEntry)) {
	for block := tailHeaderSize; block < len(b); block += tailBlockSize {
		end := min(block+tailBlockSize, len(b))
		for at := block; at < end; {
			n, ok := parseTailEntry(b[at:end], salt)
			if !ok {
				break
			}
			n.offset = int64(at)
			f(n)
			at += int(n.size)
		}
	}
}

// recoverTailEntries returns the records in the memory-mapped tail buffer that continue the log without a gap.
// lastSegment is the log's final segment, and the parameter end says where its records end. The buffer's other
// entries are ignored, because they are either already in the log or left over from a power failure.
func recoverTailEntries(from files, lastSegment fileName, end readResult) (kept []tailEntry, err error) {
	h, b, ok, err := readTailBuffer(from, lastSegment.history)

	// A buffer that does not name the last segment is a leftover. The log has continued without its records, and may
	// have given their positions to others.
	if err != nil || !ok || !slices.Contains(h.segments[:], end.salt) {
		return nil, err
	}

	// Blocks are reused in any order, so the entries are looked up by position.
	entries := map[int64]tailEntry{}
	eachTailEntry(b, h.salt, func(n tailEntry) {
		if n.Position > end.last {
			entries[n.Position] = n
		}
	})
	next, ok := entries[end.last+1]
	if !ok {
		return nil, nil
	}

	before, err := end.sumOfLast(from, lastSegment, h.salt)
	if err != nil {
		return nil, err
	}
	for ok && follows(next, before) {
		kept = append(kept, next)
		before = next.sum
		next, ok = entries[next.Position+1]
	}
	return kept, nil
}

// follows reports whether the tail buffer entry n may follow the entry whose checksum is prevSum. A zero checksum
// means unknown and matches anything.
func follows(n tailEntry, prevSum uint64) bool {
	return n.before == prevSum || n.before == 0 || prevSum == 0
}

// sumOfLast returns the checksum that the last record of the named segment would have as a tail buffer entry, or 0
// if the segment has no records. Recovery uses it to check that the buffer's entries continue that segment.
func (e *readResult) sumOfLast(from files, name fileName, salt uint64) (sum uint64, err error) {
	if e.tip.offset == 0 {
		return 0, nil
	}
	f, err := from.open(name.String())
	if err != nil {
		return 0, err
	}
	effects := make([]byte, e.tip.size)
	if err = errors.Join(readFull(f, effects, e.tip.offset), f.Close()); err != nil {
		return 0, err
	}

	entry := make([]byte, tailEntryHeaderSize+len(effects))
	last := persist.Record{Position: e.last, Clock: e.clock, Effects: effects}
	return putTailEntry(entry, &last, 0, salt), nil
}

// replayTailBuffer recovers the records in the memory-mapped tail buffer that continue lastSegment, and calls
// onRecord for each one after the given position. It returns all the recovered entries.
func replayTailBuffer(from files, lastSegment fileName, end readResult, after int64, onRecord func(persist.Record) error) ([]tailEntry, error) {
	kept, err := recoverTailEntries(from, lastSegment, end)
	if err != nil {
		return nil, err
	}
	for _, n := range kept {
		if n.Position <= after {
			continue
		}
		if err := onRecord(n.Record); err != nil {
			return kept, err
		}
	}
	return kept, nil
}
