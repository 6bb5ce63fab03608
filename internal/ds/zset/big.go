package zset

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/slab"
)

// big is the encoding of a large sorted set: a hash table from members to scores, and a B+tree of the same entries
// in order.
type big struct {
	names *dict.Dict
	order tree
}

func newBig() *big {
	b := new(big)
	b.adopt(&dict.Dict{Layout: dict.Layout{Meta: 8}})
	return b
}

// adopt makes names the set's hash table, and registers a callback that updates the tree when compaction moves a
// member.
func (b *big) adopt(names *dict.Dict) {
	b.names = names
	b.order.names = names
	names.Moved = func(from, to slab.Ref) {
		member, meta := names.Entry(to)
		b.order.updateRef(searchKey{score: scoreOf(meta), member: member}, from, to)
	}
}

func scoreOf(meta []byte) float64 { return math.Float64frombits(binary.LittleEndian.Uint64(meta)) }

func setScore(meta []byte, score float64) {
	binary.LittleEndian.PutUint64(meta, math.Float64bits(score))
}

// maxStableMember is the maximum length in bytes of a member whose reference is guaranteed to survive
// dict.Dict.PrepareWrite.
const maxStableMember = 8 << 10

// put sets the score of member. It returns the previous score and reports whether the member existed.
func (b *big) put(member []byte, score float64) (old float64, had bool) {
	hash := dict.Hash(member)
	m := b.names.Find(member, hash)
	ref := m.Ref
	meta := m.Meta()
	had = m.Found()
	if had {
		old = scoreOf(meta)
		if old == score {
			return old, true // 0 and -0 are equal, so the old sign is preserved
		}
		if len(member) > maxStableMember {
			b.order.remove(searchKey{score: old, member: member})
			ref, meta = b.names.PrepareWrite(ref, hash)
			b.order.insert(searchKey{score: score, member: member}, ref)
		} else {
			_, meta = b.names.PrepareWrite(ref, hash)
			b.order.move(searchKey{score: old, member: member}, score, ref)
		}
	} else {
		ref, meta = b.names.Add(member, hash)
		b.order.insert(searchKey{score: score, member: member}, ref)
	}
	setScore(meta, score)
	b.check(member)
	return old, had
}

// remove deletes member and reports whether it existed. member may alias the set's own memory.
func (b *big) remove(member []byte) bool {
	hash := dict.Hash(member)
	m := b.names.Find(member, hash)
	if !m.Found() {
		return false
	}
	var own name // member may alias a leaf, whose entries the removal shifts
	if len(member) <= inline {
		member = own[:copy(own[:], member)]
	}
	b.order.remove(searchKey{score: scoreOf(m.Meta()), member: member})
	b.names.Delete(member, hash)
	return true
}

func (b *big) clone() *big {
	twin := new(big)
	twin.order = b.order.clone(nil)
	twin.adopt(b.names.Clone())
	return twin
}

// check verifies the tree's invariants along the path to member and panics if one is violated. It does nothing
// unless invariants are enabled.
func (b *big) check(member []byte) {
	if !invariants.Enabled {
		return
	}
	m := b.names.Find(member, dict.Hash(member))
	if !m.Found() || b.names.Len() != b.order.count {
		panic(fmt.Sprintf("zset: hash table and tree disagree: %d members, %d tree entries", b.names.Len(), b.order.count))
	}
	b.order.check(searchKey{score: scoreOf(m.Meta()), member: member}, m.Ref)
}
