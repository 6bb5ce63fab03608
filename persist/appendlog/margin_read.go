package appendlog

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/residedb/reside/persist"
)

// tailBufferName is the file of a margin: that of a segment with the number 0, which none has,
// while it is made. Versions that do not know margins remove what has such a name when they
// open the log: they would go on from before what is in it.
func tailBufferName(history string) string { return fileName{history: history}.String() + tempSuffix }

func isTailBuffer(n fileName, suffix string) bool { return n.number == 0 && suffix == tempSuffix }

// tailBufferNames are the names of margins among all names of a directory.
func tailBufferNames(all []string) (names []string) {
	for _, s := range all {
		if n, suffix, ok := parseName(s); ok && isTailBuffer(n, suffix) {
			names = append(names, s)
		}
	}
	return names
}

// maxTailBufferSize is how many bytes of a margin are read.
const maxTailBufferSize = tailHeaderSize + maxBlocks*tailBlockSize

// readTailBuffer reads the margin of a history; ok is false if there is none.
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

// eachTailEntry calls f with every whole note of a margin.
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

// recoverTailEntries are the records that a margin has behind the end of a log, whose last segment is
// given: those that continue it without a gap. Whatever else is there has been in the log
// before, or is what a disk has that lost power.
func recoverTailEntries(from files, last fileName, end readResult) (kept []tailEntry, err error) {
	h, b, ok, err := readTailBuffer(from, last.history)
	if err != nil || !ok || !slices.Contains(h.segments[:], end.salt) {
		return nil, err
	}
	notes := map[int64]tailEntry{}
	eachTailEntry(b, h.salt, func(n tailEntry) {
		if n.Position > end.last {
			notes[n.Position] = n
		}
	})
	next, ok := notes[end.last+1]
	if !ok {
		return nil, nil
	}
	before, err := end.sumOfLast(from, last, h.salt)
	if err != nil {
		return nil, err
	}
	for ; ok && follows(next, before); next, ok = notes[next.Position+1] {
		kept, before = append(kept, next), next.sum
	}
	return kept, nil
}

// follows reports whether a note is behind one with a checksum, as far as that is known.
func follows(n tailEntry, before uint64) bool {
	return n.before == before || n.before == 0 || before == 0
}

// sumOfLast is the checksum that the last record of a segment has as a note, 0 if there is
// no record.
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
	return putTailEntry(make([]byte, tailEntryHeaderSize+len(effects)), &persist.Record{Position: e.last, Clock: e.clock, Effects: effects}, 0, salt), nil
}

// replayTailBuffer hands on the records behind a position that are in the margin beside the end
// of a chain, and returns all that the margin has behind that end.
func replayTailBuffer(from files, last fileName, end readResult, after int64, take func(persist.Record) error) ([]tailEntry, error) {
	kept, err := recoverTailEntries(from, last, end)
	if err != nil {
		return nil, err
	}
	for _, n := range kept {
		if n.Position <= after {
			continue
		}
		if err := take(n.Record); err != nil {
			return kept, err
		}
	}
	return kept, nil
}
