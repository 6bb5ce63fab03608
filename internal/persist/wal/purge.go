package wal

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"sync"

	"github.com/residedb/reside/internal/persist/vfs"
)

// This file finds and removes the old records that Trim does not reach. They may hold values that have been deleted.

// Oldest returns the clock of the first record in the log's segments, even if Replay has skipped it. ok is false if
// there is no record. If a segment cannot be read, its records count as having the clock 0. O(segments).
func (l *Log) Oldest() (clock int64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var first block
	for _, s := range l.segments {
		if s.size == headerSize {
			continue
		}
		r, err := openReader(directory{l.fs}, s.fileName)
		if err != nil {
			return 0, true
		}
		r.limit = s.position + 1
		_, err = r.read(&first)
		_ = r.close() // nothing was written
		if err != nil || len(first.records) == 0 {
			return 0, true
		}
		return first.records[0].Clock, true
	}
	return 0, false
}

// EraseTail overwrites the records up to position upTo in the memory-mapped tail buffer with zeros. keepMu is the lock
// under which the caller runs Keep. EraseTail holds it for one block at a time. O(size of the buffer).
func (l *Log) EraseTail(upTo int64, keepMu sync.Locker) {
	// After a failure, the buffer may have the only copy of later records. The next Begin replaces it.
	if l.tailBuf == nil || l.active == nil || l.active.last < upTo {
		return
	}
	for _, block := range l.tailBuf.blocks {
		keepMu.Lock()
		vfs.Guarded(func() { l.tailBuf.erase(block, upTo) }) // the faulting page of a truncated file has no data
		keepMu.Unlock()
	}
}

// erase clears block from its first entry that is invalid or has a position up to upTo. That spares the records that
// wait for Append, because they are at the start of blocks that have no appended record before them.
func (m *tailBuffer) erase(block []byte, upTo int64) {
	// Clearing an unused block would make the operating system write it.
	if firstPosition := binary.LittleEndian.Uint64(block[20:]); firstPosition == 0 {
		return
	}
	for {
		entry, ok := parseTailEntry(block, m.salt)
		if !ok || entry.Position <= upTo {
			clear(block)
			return
		}
		block = block[entry.size:]
	}
}

// Discard deletes all segments and tail buffers, which a snapshot must have made obsolete. Nothing can be appended
// until the next Begin. O(segments).
func (l *Log) Discard() error {
	if err := l.list(); err != nil {
		return err
	}
	if l.active != nil {
		l.abandon(errNotBegun)
	}
	l.closeTailBuffer()
	l.tail = nil // the next Begin must not copy it from a deleted segment

	for len(l.tailBufFiles) > 0 {
		if err := l.fs.Remove(l.tailBufFiles[0]); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		l.tailBufFiles = l.tailBufFiles[1:]
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.segments) > 0 {
		if err := l.remove(0); err != nil {
			return err
		}
		l.segments = l.segments[1:]
	}
	return nil
}
