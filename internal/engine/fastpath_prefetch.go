package engine

import "github.com/residedb/reside/internal/ds/slab"

// MaxPrefetch is how many keys Prefetch looks at: a processor waits for about so many lines of memory
// at the same time.
const MaxPrefetch = 16

// Prefetch looks at where short strings stand that will soon be asked for, by the hashes of their
// keys: at the words of all, then at all blocks. So the processor waits for them together, and not
// for one after another while the commands run. It changes nothing, and what it sees decides
// nothing.
func (e *Engine) Prefetch(db int, hashes []uint64) {
	if !optimisticReads {
		return
	}
	var views [MaxPrefetch]*view
	var refs [MaxPrefetch]slab.Ref
	for i, hash := range hashes[:min(len(hashes), MaxPrefetch)] {
		if _, _, v := e.beginRead(db, hash); v != nil {
			views[i] = v
			refs[i], _ = v.words.First(hash)
		}
	}
	for i, r := range refs {
		if r != 0 {
			loadFirstByte(views[i].heap.Block(r))
		}
	}
}

// loadFirstByte reads the beginning of a block, which the compiler would leave out if it could see that
// nobody wants it.
//
//go:noinline
func loadFirstByte(b []byte) (first byte) {
	if len(b) > 0 {
		first = b[0]
	}
	return first
}
