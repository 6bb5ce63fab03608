package zset

import (
	"fmt"

	"github.com/residedb/reside/internal/ds/slab"
)

// check verifies the B+tree along the path to key, and panics on a violation. Every branch must have the
// correct counts and smallest entries, and key must be stored in order, with the reference ref.
func (t *tree) check(key searchKey, ref slab.Ref) {
	r := t.root
	behind := int32(t.count)
	for r.height > 0 {
		if r.size() != behind {
			break
		}
		b := r.branch()
		for i, kid := range b.kids[:b.count] {
			if b.cell(i) != kid.cell(0) {
				panic(fmt.Sprintf("zset: corrupt tree: branch has an outdated smallest entry for child %d", i))
			}
		}
		i := t.child(b, &key)
		r = b.kids[i]
		behind = b.counts[i]
	}
	if r.size() != behind {
		panic(fmt.Sprintf("zset: corrupt tree: node has %d entries, but its parent records %d", r.size(), behind))
	}
	i := t.search(r, key, false)
	if i >= int(r.count) || r.cell(i) != cellOf(key, ref) {
		panic(fmt.Sprintf("zset: member %q is not at its sorted position", string(key.member)))
	}
	if i > 0 && t.search(r, searchKey{score: r.cell(i - 1).score, member: t.member(r, i-1)}, true) != i {
		panic(fmt.Sprintf("zset: member %q does not sort after its predecessor", string(key.member)))
	}
}
