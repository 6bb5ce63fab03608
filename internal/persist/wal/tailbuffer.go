package wal

import (
	"crypto/rand"
	"encoding/binary"
	"io"
	"sync/atomic"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// Initial and maximum number of blocks in a tail buffer. The blocks must hold the records that arrive during one
// Append. If they overflow, their number is doubled.
const (
	minBlocks = 8
	maxBlocks = 256
)

// tailBuffer holds records in a memory-mapped file until they are appended to the log. Storing a record takes no
// system call, and the record survives a process crash. The buffer is divided into blocks, each of which is reused
// once all of its records are in the log:
//
//	free ─ put ▸ filled ─ rotate ▸ flushing ─ rotate ▸ free
//	                               (Append)
type tailBuffer struct {
	fs         vfs.Mapper
	name       string
	head       []byte
	parts      []io.Closer // mapped regions of the file
	blocks     [][]byte    // all blocks, whatever their state
	size       int         // total mapped size
	salt       uint64
	faulted    atomic.Bool // a write to the mapping has faulted
	overflowed atomic.Bool // a record did not fit because no block was free
	more       [][]byte    // new blocks that rotate adds to the free list

	// The remaining fields are used by put and rotate.
	avail                  []byte // unused part of the current block
	free, filled, flushing [][]byte
	last                   int64  // position of the last entry
	sum                    uint64 // checksum of the last entry
}

// newTailBuffer creates and maps a tail buffer in d, for the segment with header segHeader. A tail buffer is a
// memory-mapped file in which records survive a process crash until they are appended to the log.
func newTailBuffer(d vfs.Mapper, segHeader header) (*tailBuffer, error) {
	m := &tailBuffer{fs: d, name: tailBufferName(segHeader.history), salt: randomSalt()}
	memory, err := m.extend(tailHeaderSize + minBlocks*tailBlockSize)
	if err != nil {
		return nil, err
	}
	m.head = memory[:tailHeaderSize]
	m.free = m.addBlocks(memory[tailHeaderSize:])
	h := tailHeader{history: segHeader.history, salt: m.salt, segments: [2]uint64{segHeader.salt(), segHeader.salt()}}
	m.store(func() { copy(m.head, h.encode()) })
	return m, nil
}

// extend grows the tail buffer file by the given number of bytes and returns the newly mapped region.
func (m *tailBuffer) extend(by int) ([]byte, error) {
	memory, done, err := m.fs.Map(m.name, m.size, by)
	if err != nil {
		return nil, err
	}
	m.parts = append(m.parts, done)
	m.size += by
	return memory, nil
}

// addBlocks divides newly mapped memory into blocks, and returns them.
func (m *tailBuffer) addBlocks(memory []byte) (blocks [][]byte) {
	for at := len(memory); at > 0; at -= tailBlockSize {
		blocks = append(blocks, memory[at-tailBlockSize:at:at])
	}
	m.blocks = append(m.blocks, blocks...)
	return blocks
}

// grow doubles the size of the tail buffer, up to maxBlocks, if a record has failed to fit since it last grew. If
// the file cannot be extended, or would take more than 1/32 of the free space in d, the buffer keeps its size.
// grow does nothing if m is nil.
func (m *tailBuffer) grow(d vfs.FS) {
	if m == nil || !m.overflowed.Load() || m.faulted.Load() {
		return
	}
	blocks := (m.size - tailHeaderSize) / tailBlockSize
	if blocks == maxBlocks || !hasRoom(d, 64*int64(m.size)) {
		m.overflowed.Store(false)
		return
	}

	// Keep may be using the free list concurrently, so the new blocks wait in more until the next rotate.
	if memory, err := m.extend(blocks * tailBlockSize); err == nil { // on error, continue at the current size
		m.more = append(m.more, m.addBlocks(memory)...)
	}
	m.overflowed.Store(false)
}

// hasRoom reports whether d may have the given number of bytes free.
func hasRoom(d vfs.FS, bytes int64) bool {
	free, known := vfs.Free(d)
	return !known || free >= bytes
}

func (m *tailBuffer) close() {
	for _, part := range m.parts {
		_ = part.Close()
	}
}

func randomSalt() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:])
}

// store runs f, which writes to the mapped memory, and reports whether it completed without a memory fault. After a
// fault, store always returns false without calling f.
func (m *tailBuffer) store(f func()) bool {
	if !m.faulted.Load() {
		if ok := vfs.Guarded(f); ok {
			return true
		}
	}
	m.faulted.Store(true)
	return false
}

// put copies r into the tail buffer. It reports false if r does not fit or the mapping has faulted.
func (m *tailBuffer) put(r *persist.Record) bool {
	size := tailEntryHeaderSize + len(r.Effects)
	if size > len(m.avail) {
		if ok := m.nextBlock(size); !ok {
			return false
		}
	}

	// If the previous record bypassed the buffer, m.sum belongs to an older one, and recovery would reject this entry.
	before := m.sum
	if r.Position != m.last+1 {
		before = 0
	}
	stored := m.store(func() { m.sum = putTailEntry(m.avail[:size], r, before, m.salt) })
	if !stored {
		return false
	}
	m.last = r.Position
	m.avail = m.avail[size:]
	return true
}

// nextBlock makes a free block of the tail buffer the one being filled, so that an entry of size bytes can be
// stored. It reports false if no block is free or the entry is larger than a block. It picks the most recently
// freed block, which may still be in the CPU cache.
func (m *tailBuffer) nextBlock(size int) bool {
	if size > tailBlockSize {
		return false
	}
	n := len(m.free) - 1
	if n < 0 {
		m.overflowed.Store(true)
		return false
	}
	m.avail = m.free[n]
	m.free = m.free[:n]
	m.filled = append(m.filled, m.avail)
	return true
}

// rotate recycles the tail buffer's memory before a batch is appended to the log. It marks the filled blocks as
// belonging to that batch, and frees the blocks of the previous batch, whose records must be in the log by now.
func (m *tailBuffer) rotate() {
	m.free = append(m.free, m.more...)
	m.free = append(m.free, m.flushing...)
	m.more = nil
	m.flushing, m.filled = m.filled, m.flushing[:0]

	// The rest of the current block stays unused. A record of the next batch in it could be overwritten before it has
	// been appended.
	m.avail = nil
}

// setNextSegment records in the tail buffer's header that the log is about to continue in the segment next.
// setActiveSegment records that the segment has been created.
func (m *tailBuffer) setNextSegment(next header)   { m.setSegment(1, next) }
func (m *tailBuffer) setActiveSegment(next header) { m.setSegment(0, next) }

func (m *tailBuffer) setSegment(i int, h header) {
	if m != nil {
		m.store(func() { binary.LittleEndian.PutUint64(m.head[tailSegmentsOffset+8*i:], h.salt()) })
	}
}

// Keep copies r into the memory-mapped tail buffer, where it survives a process crash until it is passed to Append.
// Keep reports false if the buffer is full or the platform or file system does not support it; the record is then
// safe only after Append. Records must be passed in order.
//
// Keep may run concurrently with any method except Keep, Turn, Close, and a Begin that does not continue from the
// last record. It makes no allocation and no system call. O(bytes).
func (l *Log) Keep(r persist.Record) bool { return l.tailBuf != nil && l.tailBuf.put(&r) }

// Turn lets the log reuse space in the memory-mapped buffer that Keep fills. By calling it, the caller promises
// that the next Append will contain all records passed to Keep so far, and that the records kept before the
// previous Turn have been appended.
func (l *Log) Turn() {
	if l.tailBuf != nil {
		l.tailBuf.rotate()
	}
}

// renewTailBuffer deletes all tail buffers, the memory-mapped files of recent records, and creates a new one for
// the segment with header segHeader. The old buffers are not needed: that segment does not continue from them, so
// their records are in the log or obsolete. If no buffer can be created, later calls to Keep report false.
func (l *Log) renewTailBuffer(segHeader header) {
	l.closeTailBuffer()
	for _, name := range l.tailBufFiles {
		_ = l.fs.Remove(name) // recovery recognizes and ignores a leftover file
	}
	l.tailBufFiles = nil
	if d, ok := l.fs.(vfs.Mapper); ok && !l.opts.NoMappedTail && hasRoom(l.fs, 3*minBlocks*tailBlockSize) {
		l.tailBuf, _ = newTailBuffer(d, segHeader)
		if l.tailBuf != nil {
			l.tailBufFiles = []string{tailBufferName(segHeader.history)}
		}
	}
}

// closeTailBuffer unmaps the tail buffer, if any, without removing its file.
func (l *Log) closeTailBuffer() {
	if l.tailBuf != nil {
		l.tailBuf.close()
		l.tailBuf = nil
	}
}

// finishTailBuffer closes the tail buffer. It also removes the file if the buffer has no record after upTo, the
// last position in the log.
func (l *Log) finishTailBuffer(upTo int64) {
	all := l.tailBuf != nil && l.tailBuf.last <= upTo
	l.closeTailBuffer()
	if all {
		_ = l.fs.Remove(l.tailBufFiles[0]) // a leftover file only duplicates the log
	}
}
