package repl

import (
	"slices"
	"sort"
)

// blockBytes is the size of a backlog block.
const blockBytes = 16 << 10

// minSharedBytes is the length from which share does not copy. It leaves the previous block partly empty.
const minSharedBytes = 4 * blockBytes

// maxSpareBlocks is the number of free blocks retained for reuse.
const maxSpareBlocks = 32

// A backlog holds the most recent bytes of the replication stream. Offsets count bytes from the start of the
// stream.
type backlog struct {
	first, end int64
	blocks     []block
	size       int64 // total capacity of blocks
	spare      [][]byte
}

// A block holds consecutive bytes of the stream, in a buffer of blockBytes or in memory from share.
type block struct {
	offset int64
	bytes  []byte
}

func (b *block) end() int64   { return b.offset + int64(len(b.bytes)) }
func (b *block) shared() bool { return cap(b.bytes) != blockBytes }

// add appends a copy of b, and reports whether it added a block.
func (l *backlog) add(b []byte) (grown bool) {
	for len(b) > 0 {
		if n := len(l.blocks); n == 0 || len(l.blocks[n-1].bytes) == cap(l.blocks[n-1].bytes) {
			l.addBlock(l.newBuffer())
			grown = true
		}
		last := &l.blocks[len(l.blocks)-1]
		n := min(len(b), cap(last.bytes)-len(last.bytes))
		last.bytes = append(last.bytes, b[:n]...)
		b = b[n:]
		l.end += int64(n)
	}
	return grown
}

// share appends b. It may retain b, which must never change.
func (l *backlog) share(b []byte) {
	if len(b) < minSharedBytes {
		l.add(b)
	} else {
		l.addBlock(slices.Clip(b))
	}
}

func (l *backlog) addBlock(b []byte) {
	l.blocks = append(l.blocks, block{l.end, b})
	l.end += int64(len(b))
	l.size += int64(cap(b))
}

func (l *backlog) newBuffer() []byte {
	last := len(l.spare) - 1
	if last < 0 {
		return make([]byte, 0, blockBytes)
	}
	b := l.spare[last]
	l.spare = l.spare[:last]
	return b
}

// trim drops the blocks that lie entirely before the given offset.
func (l *backlog) trim(before int64) {
	for len(l.blocks) > 0 && l.blocks[0].end() <= before {
		b := l.blocks[0]
		if !b.shared() && len(l.spare) < maxSpareBlocks {
			l.spare = append(l.spare, b.bytes[:0])
		}
		l.first = b.end()
		l.size -= int64(cap(b.bytes))
		l.blocks[0] = block{}
		l.blocks = l.blocks[1:]
	}

	// A shared block can be far larger than the backlog. A replica that resumed from its start could exceed its output
	// limit at once.
	if len(l.blocks) > 0 && l.blocks[0].shared() {
		l.first = max(l.first, before)
	}
}

// has reports whether the backlog contains all stream data after offset.
func (l *backlog) has(offset int64) bool { return l.first <= offset && offset <= l.end }

// read copies as much of the stream data after offset as fits into dst, and returns the filled prefix of dst.
func (l *backlog) read(offset int64, dst []byte) []byte {
	dst = dst[:min(int64(len(dst)), l.end-offset)]
	i := sort.Search(len(l.blocks), func(i int) bool { return l.blocks[i].end() > offset })
	for n := 0; n < len(dst); i++ {
		b := &l.blocks[i]
		n += copy(dst[n:], b.bytes[offset+int64(n)-b.offset:])
	}
	return dst
}

// memory returns the number of bytes allocated for the backlog.
func (l *backlog) memory() int64 { return l.size + int64(len(l.spare))*blockBytes }
