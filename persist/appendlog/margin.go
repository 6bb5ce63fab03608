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
	leastBlocks = 8
	mostBlocks  = 256
)

// margin takes records before the log does, in memory that is the system's: what is there
// outlives the process, without a call. It is a number of blocks, each of which is used
// again when the log has all of it:
//
//	free ─ put ▸ filled ─ turn ▸ leaving ─ turn ▸ free
//	                             (Append)
type margin struct {
	fs     vfs.Mapper
	name   string
	head   []byte
	parts  []io.Closer // of the file, as they were mapped
	size   int         // of all
	salt   uint64
	refuse atomic.Bool // the system has refused memory
	short  atomic.Bool // there was no room for a record
	more   [][]byte    // blocks for turn to add

	// What put and turn use.
	room                  []byte // what is left of the block that is filled
	free, filled, leaving [][]byte
	last                  int64  // the position of the last note
	sum                   uint64 // its checksum
}

// newMargin makes the file of a margin, beside a segment.
func newMargin(d vfs.Mapper, beside header) (*margin, error) {
	m := &margin{fs: d, name: marginName(beside.history), salt: drawSalt()}
	memory, err := m.extend(marginHead + leastBlocks*marginBlock)
	if err != nil {
		return nil, err
	}
	m.head, m.free = memory[:marginHead], blocksOf(memory[marginHead:])
	h := marginHeader{history: beside.history, salt: m.salt, beside: [2]uint64{beside.salt(), beside.salt()}}
	m.store(func() { copy(m.head, h.layout()) })
	return m, nil
}

// extend makes the file longer, and returns the end of it.
func (m *margin) extend(by int) ([]byte, error) {
	memory, done, err := m.fs.Map(m.name, m.size, by)
	if err != nil {
		return nil, err
	}
	m.parts, m.size = append(m.parts, done), m.size+by
	return memory, nil
}

func blocksOf(memory []byte) (blocks [][]byte) {
	for at := len(memory); at > 0; at -= marginBlock {
		blocks = append(blocks, memory[at-marginBlock:at:at])
	}
	return blocks
}

// grow makes a margin that was too short twice as long.
func (m *margin) grow() {
	if m == nil || !m.short.Load() || m.refuse.Load() {
		return
	}
	blocks := (m.size - marginHead) / marginBlock
	if blocks == mostBlocks {
		return
	}
	if memory, err := m.extend(blocks * marginBlock); err == nil { // else it stays as it is
		m.more = append(m.more, blocksOf(memory)...)
	}
	m.short.Store(false)
}

func (m *margin) close() {
	for _, part := range m.parts {
		_ = part.Close()
	}
}

func drawSalt() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:])
}

// store changes the memory. Once the system has refused that nothing is put there any more.
func (m *margin) store(f func()) bool {
	if m.refuse.Load() || !vfs.Guarded(f) {
		m.refuse.Store(true)
		return false
	}
	return true
}

// put takes a record; false if there is no room for it.
func (m *margin) put(r *persist.Record) bool {
	size := noteHead + len(r.Effects)
	if size > len(m.room) && !m.open(size) {
		return false
	}
	before := m.sum
	if r.Position != m.last+1 {
		before = 0
	}
	if !m.store(func() { m.sum = putNote(m.room[:size], r, before, m.salt) }) {
		return false
	}
	m.last, m.room = r.Position, m.room[size:]
	return true
}

// open goes on to another block: the one that was used last, as the processor may have it
// still.
func (m *margin) open(size int) bool {
	if size > marginBlock {
		return false
	}
	n := len(m.free) - 1
	if n < 0 {
		m.short.Store(true)
		return false
	}
	m.room = m.free[n]
	m.free, m.filled = m.free[:n], append(m.filled, m.room)
	return true
}

// turn says that all that was put so far is about to be appended to the log, which has
// what was there at the turn before.
func (m *margin) turn() {
	m.free = append(append(m.free, m.more...), m.leaving...)
	m.more = nil
	m.leaving, m.filled = m.filled, m.leaving[:0]
	m.room = nil
}

// announce notes that a segment is about to be made in which the log goes on, and arrive
// that it is there.
func (m *margin) announce(next header) { m.note(1, next) }
func (m *margin) arrive(next header)   { m.note(0, next) }

func (m *margin) note(i int, h header) {
	if m != nil {
		m.store(func() { binary.LittleEndian.PutUint64(m.head[marginBeside+8*i:], h.salt()) })
	}
}

// Keep hands a record to the operating system at once: it outlives the process from then
// on, though Append has it later. False means that it does not, and has to be appended for
// that: there is no room, or this system or disk cannot do it. Records come in order. Keep
// may be called beside all calls but Close, and a Begin that does not go on from the last
// record; never beside itself and Turn. O(bytes), no allocation and no call of the system.
func (l *Log) Keep(r persist.Record) bool { return l.margin != nil && l.margin.put(&r) }

// Turn says that the records that were kept so far come with the next call of Append, and
// that it has returned for those of the turn before.
func (l *Log) Turn() {
	if l.margin != nil {
		l.margin.turn()
	}
}

// renewMargin makes a margin beside a segment that goes on from nothing that was kept. All
// older ones are about what the log has, or will never have. Where none can be made, Keep
// refuses.
func (l *Log) renewMargin(beside header) {
	l.leaveMargin()
	for _, name := range l.margins {
		_ = l.fs.Remove(name) // what is left is told apart
	}
	l.margins = nil
	if d, ok := l.fs.(vfs.Mapper); ok && !l.o.NoMappedTail {
		if l.margin, _ = newMargin(d, beside); l.margin != nil {
			l.margins = []string{marginName(beside.history)}
		}
	}
}

// leaveMargin ends the use of the margin. Its file stays.
func (l *Log) leaveMargin() {
	if l.margin != nil {
		l.margin.close()
		l.margin = nil
	}
}

// endMargin ends the use of the margin, and removes it if the log has all up to a position
// and that is all it has.
func (l *Log) endMargin(upTo int64) {
	all := l.margin != nil && l.margin.last <= upTo
	if l.leaveMargin(); all {
		_ = l.fs.Remove(l.margins[0]) // what is left has nothing that the log has not
	}
}
