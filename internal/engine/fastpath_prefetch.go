package engine

import "github.com/residedb/reside/internal/ds/slab"

// AheadMost is how many keys LookAhead looks at: a processor waits for about so many lines of memory
// at the same time.
const AheadMost = 16

// LookAhead looks at where short strings stand that will soon be asked for, by the hashes of their
// keys: at the words of all, then at all blocks. So the processor waits for them together, and not
// for one after another while the commands run. It changes nothing, and what it sees decides
// nothing.
func (e *Engine) LookAhead(db int, hashes []uint64) {
	if !glances {
		return
	}
	var views [AheadMost]*view
	var refs [AheadMost]slab.Ref
	for i, hash := range hashes[:min(len(hashes), AheadMost)] {
		if _, _, v := e.look(db, hash); v != nil {
			views[i] = v
			refs[i], _ = v.words.First(hash)
		}
	}
	for i, r := range refs {
		if r != 0 {
			firstOf(views[i].heap.Block(r))
		}
	}
}

// firstOf reads the beginning of a block, which the compiler would leave out if it could see that
// nobody wants it.
//
//go:noinline
func firstOf(b []byte) (first byte) {
	if len(b) > 0 {
		first = b[0]
	}
	return first
}
