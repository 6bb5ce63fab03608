package appendlog

import (
	"crypto/rand"
	"encoding/binary"
	"io"
	"sync/atomic"

	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
)

// How many blocks a margin has at first, and at most. They have to do for what is written
// while one Append takes its time: where they did not, there are soon twice as many.
const (
	minBlocks = 8
	maxBlocks = 256
)

// tailBuffer takes records before the log does, in memory that is the system's: what is there
// outlives the process, without a call. It is a number of blocks, each of which is used
// again when the log has all of it:
//
//	free ─ put ▸ filled ─ turn ▸ leaving ─ turn ▸ free
//	                             (Append)
type tailBuffer struct {
	fs         vfs.Mapper
	name       string
	head       []byte
	parts      []io.Closer // of the file, as they were mapped
	size       int         // of all
	salt       uint64
	faulted    atomic.Bool // the system has refused memory
	overflowed atomic.Bool // there was no room for a record
	more       [][]byte    // blocks for turn to add

	// What put and turn use.
	avail                  []byte // what is left of the block that is filled
	free, filled, flushing [][]byte
	last                   int64  // the position of the last note
	sum                    uint64 // its checksum
}

// newTailBuffer makes the file of a margin, beside a segment.
func newTailBuffer(d vfs.Mapper, beside header) (*tailBuffer, error) {
	m := &tailBuffer{fs: d, name: tailBufferName(beside.history), salt: randomSalt()}
	memory, err := m.extend(tailHeaderSize + minBlocks*tailBlockSize)
	if err != nil {
		return nil, err
	}
	m.head, m.free = memory[:tailHeaderSize], blocksOf(memory[tailHeaderSize:])
	h := tailHeader{history: beside.history, salt: m.salt, segments: [2]uint64{beside.salt(), beside.salt()}}
	m.store(func() { copy(m.head, h.encode()) })
	return m, nil
}

// extend makes the file longer, and returns the end of it.
func (m *tailBuffer) extend(by int) ([]byte, error) {
	memory, done, err := m.fs.Map(m.name, m.size, by)
	if err != nil {
		return nil, err
	}
	m.parts, m.size = append(m.parts, done), m.size+by
	return memory, nil
}

func blocksOf(memory []byte) (blocks [][]byte) {
	for at := len(memory); at > 0; at -= tailBlockSize {
		blocks = append(blocks, memory[at-tailBlockSize:at:at])
	}
	return blocks
}

// grow makes a margin that was too short twice as long.
func (m *tailBuffer) grow() {
	if m == nil || !m.overflowed.Load() || m.faulted.Load() {
		return
	}
	blocks := (m.size - tailHeaderSize) / tailBlockSize
	if blocks == maxBlocks {
		return
	}
	if memory, err := m.extend(blocks * tailBlockSize); err == nil { // else it stays as it is
		m.more = append(m.more, blocksOf(memory)...)
	}
	m.overflowed.Store(false)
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

// store changes the memory. Once the system has refused that nothing is put there any more.
func (m *tailBuffer) store(f func()) bool {
	if m.faulted.Load() || !vfs.Guarded(f) {
		m.faulted.Store(true)
		return false
	}
	return true
}

// put takes a record; false if there is no room for it.
func (m *tailBuffer) put(r *persist.Record) bool {
	size := tailEntryHeaderSize + len(r.Effects)
	if size > len(m.avail) && !m.nextBlock(size) {
		return false
	}
	before := m.sum
	if r.Position != m.last+1 {
		before = 0
	}
	if !m.store(func() { m.sum = putTailEntry(m.avail[:size], r, before, m.salt) }) {
		return false
	}
	m.last, m.avail = r.Position, m.avail[size:]
	return true
}

// nextBlock goes on to another block: the one that was used last, as the processor may have it
// still.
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
	m.free, m.filled = m.free[:n], append(m.filled, m.avail)
	return true
}

// rotate says that all that was put so far is about to be appended to the log, which has
// what was there at the turn before.
func (m *tailBuffer) rotate() {
	m.free = append(append(m.free, m.more...), m.flushing...)
	m.more = nil
	m.flushing, m.filled = m.filled, m.flushing[:0]
	m.avail = nil
}

// setNextSegment notes that a segment is about to be made in which the log goes on, and arrive
// that it is there.
func (m *tailBuffer) setNextSegment(next header)   { m.setSegment(1, next) }
func (m *tailBuffer) setActiveSegment(next header) { m.setSegment(0, next) }

func (m *tailBuffer) setSegment(i int, h header) {
	if m != nil {
		m.store(func() { binary.LittleEndian.PutUint64(m.head[tailSegmentsOffset+8*i:], h.salt()) })
	}
}

// Keep hands a record to the operating system at once: it outlives the process from then
// on, though Append has it later. False means that it does not, and has to be appended for
// that: there is no room, or this system or disk cannot do it. Records come in order. Keep
// may be called beside all calls but Close, and a Begin that does not go on from the last
// record; never beside itself and Turn. O(bytes), no allocation and no call of the system.
func (l *Log) Keep(r persist.Record) bool { return l.tailBuf != nil && l.tailBuf.put(&r) }

// Turn says that the records that were kept so far come with the next call of Append, and
// that it has returned for those of the turn before.
func (l *Log) Turn() {
	if l.tailBuf != nil {
		l.tailBuf.rotate()
	}
}

// renewTailBuffer makes a margin beside a segment that goes on from nothing that was kept. All
// older ones are about what the log has, or will never have. Where none can be made, Keep
// refuses.
func (l *Log) renewTailBuffer(beside header) {
	l.closeTailBuffer()
	for _, name := range l.tailBufFiles {
		_ = l.fs.Remove(name) // what is left is told apart
	}
	l.tailBufFiles = nil
	if d, ok := l.fs.(vfs.Mapper); ok && !l.o.NoMappedTail {
		if l.tailBuf, _ = newTailBuffer(d, beside); l.tailBuf != nil {
			l.tailBufFiles = []string{tailBufferName(beside.history)}
		}
	}
}

// closeTailBuffer ends the use of the margin. Its file stays.
func (l *Log) closeTailBuffer() {
	if l.tailBuf != nil {
		l.tailBuf.close()
		l.tailBuf = nil
	}
}

// finishTailBuffer ends the use of the margin, and removes it if the log has all up to a position
// and that is all it has.
func (l *Log) finishTailBuffer(upTo int64) {
	all := l.tailBuf != nil && l.tailBuf.last <= upTo
	if l.closeTailBuffer(); all {
		_ = l.fs.Remove(l.tailBufFiles[0]) // what is left has nothing that the log has not
	}
}
