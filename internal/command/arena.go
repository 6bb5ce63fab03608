package command

// A sliceArena collects copies of byte slices, and packs them into shared blocks to reduce allocations.
type sliceArena struct {
	list  [][]byte
	block []byte // the block being filled
}

// Blocks double in size, so that a few short slices waste little memory.
const minBlock, maxBlock = 64, 4096

func (p *sliceArena) add(b []byte) {
	if cap(p.block)-len(p.block) < len(b) || p.block == nil {
		p.block = make([]byte, 0, max(len(b), min(2*cap(p.block), maxBlock), minBlock))
	}
	at := len(p.block)
	p.block = append(p.block, b...)
	p.list = append(p.list, p.block[at:len(p.block):len(p.block)])
}
