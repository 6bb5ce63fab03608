package wal

import (
	"fmt"

	"github.com/residedb/reside/persist"
)

// checkTornTail decides whether the invalid data at which r stopped in the last segment is corruption or only an
// incomplete last write. It returns a corruption error if the segment header or a later record shows that the
// unreadable record had been synced. Otherwise it returns nil, and the rest of the file may be truncated.
func (r *reader) checkTornTail() (*persist.CorruptionError, error) {
	if r.last < r.head.durable {
		return r.corrupt(fmt.Sprintf("the segment header shows that records up to %d had been synced, so this is not an interrupted write",
			r.head.durable)), nil
	}
	if r.why == "" {
		return nil, nil
	}
	at, why, err := r.findDurabilityProof()
	if err != nil || why == "" {
		return nil, err
	}
	return r.corrupt(fmt.Sprintf("%s, at offset %d", why, at)), nil
}

// search scans a segment for records at arbitrary byte offsets.
type search struct {
	*reader
	window []byte
	from   int64 // file offset of window
	memory []byte
	budget int64 // bytes that may still be checksummed
}

// findDurabilityProof looks for evidence that the unreadable record at r.offset had been synced, and so is corrupt
// rather than incompletely written. Each record states the position that was durable when it was written, so the
// evidence is a later record whose durable position includes the unreadable one. findDurabilityProof returns that
// record's offset and a description. why is "" if there is no such record.
//
// The scan visits each remaining byte of the file once and checksums at most 16 times as many bytes. Only data
// crafted to resemble records exceeds that budget, and it is treated as corruption.
func (r *reader) findDurabilityProof() (at int64, why string, err error) {
	left := r.size - r.offset
	memory := make([]byte, 2*min(blockSize, left))
	half := len(memory) / 2
	s := search{reader: r, window: memory[:0:half], memory: memory[half:], budget: 16 * left}

	// The length of the unreadable record cannot be trusted, so the next one may start at any byte.
	at = r.offset + 1
	for at+headSize+minBody <= r.size {
		size, err := s.candidate(at)
		if err != nil {
			return 0, "", err
		}
		if size == 0 {
			at++
			continue
		}

		s.budget -= size
		if s.budget < 0 {
			return at, "too much of the following data resembles records to rule out corruption", nil
		}

		m, err := s.metaAt(at, size)
		switch {
		case err != nil:
			return 0, "", err
		case m.position <= r.last: // a bad checksum, or record-like bytes inside an effect
			at++
		case m.durable > r.last:
			return at, "a later record shows that it was durable", nil
		default:
			// An intact record alone proves nothing, because the disk may have written it before the unreadable one.
			at += size
		}
	}
	return 0, "", nil
}

// candidate returns the size of the record that may start at file offset at, or 0 if there is no valid length field
// there. Offsets must be passed in increasing order.
func (s *search) candidate(at int64) (n int64, err error) {
	if at+headSize > s.from+int64(len(s.window)) {
		s.from = at
		s.window = s.window[:min(int64(cap(s.window)), s.size-at)]
		if err := readFull(s.file, s.window, at); err != nil {
			return 0, err
		}
	}
	n, ok := parseLength(s.window[at-s.from:], s.salt, s.size-at)
	if !ok {
		return 0, nil
	}
	return n, nil
}

// metaAt returns the metadata of the record of the given size at file offset at, or the zero value if its checksum
// does not match.
func (s *search) metaAt(at, size int64) (m recordMeta, err error) {
	whole, err := s.sumAt(at, size, s.memory)
	if err != nil || !whole {
		return recordMeta{}, err
	}
	b := s.memory[:min(size, maxHead, int64(len(s.memory)))]
	if err := readFull(s.file, b, at); err != nil {
		return recordMeta{}, err
	}
	m, _ = s.parseMeta(b[headSize:])
	return m, nil
}
