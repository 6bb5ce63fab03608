package repl

// blockBytes is the size of a backlog block.
const blockBytes = 16 << 10

// maxSpareBlocks is the number of free blocks retained for reuse.
const maxSpareBlocks = 32

// A backlog holds the most recent bytes of the replication stream. Offsets count bytes from the start of the
// stream.
type backlog struct {
	first, end int64
	blocks     []*[blockBytes]byte // blocks[0] starts at offset first
	spare      []*[blockBytes]byte
}

// add appends b, and reports whether it added a block.
func (l *backlog) add(b []byte) (grown bool) {
	for len(b) > 0 {
		// trim drops only whole blocks, so first is always the start of a block.
		at := (l.end - l.first) % blockBytes
		if at == 0 {
			l.blocks = append(l.blocks, l.newBlock())
			grown = true
		}
		n := copy(l.blocks[len(l.blocks)-1][at:], b)
		b = b[n:]
		l.end += int64(n)
	}
	return grown
}

func (l *backlog) newBlock() *[blockBytes]byte {
	last := len(l.spare) - 1
	if last < 0 {
		return new([blockBytes]byte)
	}
	b := l.spare[last]
	l.spare = l.spare[:last]
	return b
}

// trim drops the blocks that lie entirely before the given offset.
func (l *backlog) trim(before int64) {
	for ; l.first+blockBytes <= before; l.first += blockBytes {
		if len(l.spare) < maxSpareBlocks {
			l.spare = append(l.spare, l.blocks[0])
		}
		l.blocks[0] = nil
		l.blocks = l.blocks[1:]
	}
}

// has reports whether the backlog contains all stream data after offset.
func (l *backlog) has(offset int64) bool { return l.first <= offset && offset <= l.end }

// read copies as much of the stream data after offset as fits into dst, and returns the filled prefix of dst.
func (l *backlog) read(offset int64, dst []byte) []byte {
	dst = dst[:min(int64(len(dst)), l.end-offset)]
	for n := 0; n < len(dst); {
		at := offset + int64(n) - l.first
		n += copy(dst[n:], l.blocks[at/blockBytes][at%blockBytes:])
	}
	return dst
}

// memory returns the number of bytes allocated for the backlog.
func (l *backlog) memory() int64 { return int64(len(l.blocks)+len(l.spare)) * blockBytes }
