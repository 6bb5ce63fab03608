package repl

// blockBytes is the size of the backlog's pieces.
const blockBytes = 16 << 10

// maxSpareBlocks is how many of them are kept to be used again.
const maxSpareBlocks = 32

// backlog is the end of a stream. An offset is a number of bytes from the stream's beginning.
type backlog struct {
	first, end int64
	blocks     []*[blockBytes]byte // the first one begins at first
	spare      []*[blockBytes]byte
}

// add appends bytes, and reports whether that took more memory.
func (l *backlog) add(b []byte) (grown bool) {
	for len(b) > 0 {
		at := (l.end - l.first) % blockBytes
		if at == 0 {
			l.blocks, grown = append(l.blocks, l.newBlock()), true
		}
		n := copy(l.blocks[len(l.blocks)-1][at:], b)
		b, l.end = b[n:], l.end+int64(n)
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

// trim drops blocks that end before an offset.
func (l *backlog) trim(before int64) {
	for ; l.first+blockBytes <= before; l.first += blockBytes {
		if len(l.spare) < maxSpareBlocks {
			l.spare = append(l.spare, l.blocks[0])
		}
		l.blocks[0], l.blocks = nil, l.blocks[1:]
	}
}

// has reports whether all that is behind an offset is there.
func (l *backlog) has(offset int64) bool { return l.first <= offset && offset <= l.end }

// read copies what is behind an offset, as much as fits.
func (l *backlog) read(offset int64, to []byte) []byte {
	to = to[:min(int64(len(to)), l.end-offset)]
	for n := 0; n < len(to); {
		at := offset + int64(n) - l.first
		n += copy(to[n:], l.blocks[at/blockBytes][at%blockBytes:])
	}
	return to
}

// memory is how many bytes it takes.
func (l *backlog) memory() int64 { return int64(len(l.blocks)+len(l.spare)) * blockBytes }
