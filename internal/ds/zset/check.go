package zset

import (
	"fmt"

	"github.com/residedb/reside/internal/ds/slab"
)

// check verifies the B+tree along the path to the entry s, and panics on a violation. Every branch must have the
// correct counts and smallest entries, and s must be stored in order, with the reference ref.
func (t *tree) check(s searchKey, ref slab.Ref) {
	r := t.root
	behind := int32(t.n)
	for r.height > 0 {
		if r.size() != behind {
			break
		}
		b := r.branch()
		for i, kid := range b.kids[:b.n] {
			if b.cell(i) != kid.cell(0) {
				panic(fmt.Sprintf("zset: corrupt tree: branch has an outdated smallest entry for child %d", i))
			}
		}
		i := t.child(b, &s)
		r = b.kids[i]
		behind = b.counts[i]
	}
	if r.size() != behind {
		panic(fmt.Sprintf("zset: corrupt tree: node has %d entries, but its parent records %d", r.size(), behind))
	}
	i := t.search(r, s, false)
	if i >= int(r.n) || r.cell(i) != cellOf(s, ref) {
		panic(fmt.Sprintf("zset: member %q is not at its sorted position", string(s.member)))
	}
	if i > 0 && t.search(r, searchKey{score: r.cell(i - 1).score, member: t.member(r, i-1)}, true) != i {
		panic(fmt.Sprintf("zset: member %q does not sort after its predecessor", string(s.member)))
	}
}
