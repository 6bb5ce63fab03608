package engine

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/protected"
)

// ZSet returns the value of an entry of kind ZSet.
func (e *Entry) ZSet() *zset.ZSet { return e.Collection().(*zset.ZSet) }

// zsetKind implements sorted sets. An element has two parts: the member and the bits of its score.
type zsetKind struct {
	container[zset.ZSet, *zset.ZSet]
}

func (zsetKind) name() string                      { return "zset" }
func (zsetKind) order() Order                      { return AnyOrder }
func (zsetKind) operations() []operation           { return zsetOperations[:] }
func (zsetKind) newObject(coll Collection) *object { return &object{coll: coll} }
func (k zsetKind) fork(coll Collection) *object    { return k.newObject(k.share(coll)) }
func (zsetKind) embeds() bool                      { return false }

// form returns the encoding hint that a snapshot stores with a sorted set: 1 for the large encoding, and otherwise
// 0. The encoding must survive a reload because it affects behavior: only the large one can store a score of -0.
func (zsetKind) form(coll Collection) int64 {
	if coll.(*zset.ZSet).Large() {
		return 1
	}
	return 0
}

func (zsetKind) build(parts [][]byte, form int64, lim *Limits) (Collection, error) {
	if len(parts)%2 != 0 {
		return nil, ErrMalformed
	}
	n := len(parts) / 2
	if form != 0 {
		n = math.MaxInt
	}
	z := zset.New(n, maxLen(parts, 2), lim.ZSet)
	z.Expect(len(parts)/2, totalLen(parts)-len(parts)/2*8, maxLen(parts, 2), lim.ZSet)
	return z, nil
}

func (zsetKind) add(coll Collection, parts [][]byte, lim *Limits) (n int, ok bool) {
	if len(parts)%2 != 0 {
		return 0, false
	}
	z := coll.(*zset.ZSet)
	loaded := 0
	if hasZeroScores(parts) {
		loaded = len(parts) - len(z.AppendSorted(parts, 2))
	}
	for i := loaded; i < len(parts); i += 2 {
		if len(parts[i+1]) != 8 {
			return 0, false
		}
		score := math.Float64frombits(binary.BigEndian.Uint64(parts[i+1]))
		if math.IsNaN(score) {
			return 0, false
		}
		if _, had := z.Put(parts[i], score, lim.ZSet); had {
			return 0, false
		}
	}
	return len(parts) / 2, true
}

// hasZeroScores reports whether all elements in parts have the score +0.
func hasZeroScores(parts [][]byte) bool {
	for i := 1; i < len(parts); i += 2 {
		if len(parts[i]) != 8 || binary.BigEndian.Uint64(parts[i]) != 0 {
			return false
		}
	}
	return true
}

// ChooseEncoding converts coll, the value of key, to the lexicographic encoding if it is a large sorted set for which
// [protected.LexEncoded] is true. It must be called when such a value is new or has just become large. Other sorted sets
// do not get that encoding, because their users expect ZSCORE, and the first score other than 0, to take constant or
// logarithmic time.
func ChooseEncoding(key Key, coll Collection) {
	if z, ok := coll.(*zset.ZSet); ok && z.Large() && protected.LexEncoded(key.B) {
		z.UseLex()
	}
}

func (zsetKind) each(coll Collection, emit func(parts ...[]byte)) {
	coll.(*zset.ZSet).Each(0, true, func(e zset.Entry) bool {
		emit(e.Member, binary.BigEndian.AppendUint64(nil, math.Float64bits(e.Score)))
		return true
	})
}

func (zsetKind) visit(coll Collection, fixed bool) reader {
	return zsetReader{coll.(*zset.ZSet).Visit(fixed)}
}

type zsetReader struct{ *zset.Visit }

func (r zsetReader) each(emit func(parts [][]byte)) {
	parts := make([][]byte, 2)
	score := make([]byte, 8)
	r.Each(func(e zset.Entry) {
		binary.BigEndian.PutUint64(score, math.Float64bits(e.Score))
		parts[0] = e.Member
		parts[1] = score
		emit(parts)
	})
}

// ZSetPut sets the scores of members of the sorted set at key. It calls nextMember repeatedly for a member and its
// score, until ok is false. nextMember receives the set with all earlier updates applied, and must not return NaN.
// (ZADD)
func (tx *Tx) ZSetPut(key Key, nextMember func(z *zset.ZSet) (member []byte, score float64, ok bool)) error {
	s, entry, err := tx.edit(key, ZSet)
	if err != nil {
		return err
	}
	var z *zset.ZSet
	if entry != nil {
		z = entry.ZSet()
	} else {
		z = new(zset.ZSet)
	}

	wasLarge := z.Large()
	lim := tx.Limits().ZSet
	scores := make([]int64, 0, 8)
	members := make([][]byte, 0, 8)
	for {
		m, score, ok := nextMember(z)
		if !ok {
			break
		}
		if entry == nil {
			entry = tx.create(s, key, ZSet, z)
		}
		old, existed := z.Put(m, score, lim)
		if s.hasCursors() && s.hasCursorOn(key, entry) {
			tx.adjustCursors(s, key, entry, Edit{Member: string(m), OldScore: old, Existed: existed})
		}
		if history := tx.recorder(s, &key); history != nil {
			history.recordMember(m, score, old, existed)
		}
		switch {
		case !tx.needsUndo(key):
		case existed:
			tx.logInverseOf(entry, undoPutScore, m, int64(math.Float64bits(old)))
		default:
			tx.logInverseOf(entry, undoDeleteScore, m, 0)
		}
		scores = append(scores, int64(math.Float64bits(score)))
		members = append(members, m)
	}

	if !wasLarge {
		ChooseEncoding(key, z)
	}
	if len(members) > 0 {
		tx.recordChange(s, key, entry, effect.ZSetPut, scores, members...)
	}
	return nil
}

// ZSetRemove removes members and returns the number that existed. (ZREM)
func (tx *Tx) ZSetRemove(k Key, members ...[]byte) (int, error) {
	s, e, err := tx.edit(k, ZSet)
	if err != nil || e == nil {
		return 0, err
	}

	z := e.ZSet()
	removed := 0
	for _, m := range members {
		if tx.needsUndo(k) {
			score, exists := z.Score(m)
			if !exists {
				continue
			}
			tx.logInverseOf(e, undoPutScore, m, int64(math.Float64bits(score)))
		}
		if !z.Remove(m) {
			continue
		}
		removed++
		if s.hasCursors() && s.hasCursorOn(k, e) {
			tx.adjustCursors(s, k, e, Edit{Member: string(m), Removed: true})
		}
		if history := tx.recorder(s, &k); history != nil {
			history.record(m, present, nil)
		}
	}

	if removed > 0 {
		tx.recordChange(s, k, e, effect.ZSetRemove, nil, members...)
	}
	return removed, nil
}

// ZSetRemoveRange removes the members with ranks first through last, which must be in range. (ZREMRANGEBYRANK,
// ZPOPMIN)
func (tx *Tx) ZSetRemoveRange(k Key, first, last int) error {
	s, e, err := tx.edit(k, ZSet)
	if err != nil || e == nil || first > last {
		return err
	}
	z := e.ZSet()
	if tx.needsUndo(k) {
		tx.undoZSetRange(e, first, last)
	}
	if s.hasCursors() && s.hasCursorOn(k, e) {
		for rank := first; rank <= last; rank++ {
			tx.adjustCursors(s, k, e, Edit{Member: string(z.ByRank(rank).Member), Removed: true})
		}
	}
	z.RemoveRange(first, last)
	tx.recordChange(s, k, e, effect.ZSetRemoveRange, []int64{int64(first), int64(last)})
	return nil
}

// undoZSetRange logs an undo record that restores the members with ranks first through last.
func (tx *Tx) undoZSetRange(e *Entry, first, last int) {
	z := e.ZSet()
	lim := tx.Limits().ZSet
	size := 0
	gone := make([]zset.Entry, 0, last-first+1)
	z.Each(first, true, func(m zset.Entry) bool {
		gone = append(gone, zset.Entry{Score: m.Score, Member: bytes.Clone(m.Member)})
		size += sliceSize + 8 + len(m.Member)
		return len(gone) <= last-first
	})
	tx.logInverseFunc(e, size, func() {
		for _, m := range gone {
			z.Put(m.Member, m.Score, lim)
		}
	})
}

var zsetOperations = [...]operation{
	effect.ZSetPut & 15:         {anyInts, 1, applyZSetPut},
	effect.ZSetRemove & 15:      {0, 1, applyZSetRemove},
	effect.ZSetRemoveRange & 15: {2, 0, applyZSetRemoveRange},
}

func applyZSetPut(tx *Tx, k Key, ef *effect.Effect) error {
	if len(ef.Ints) != len(ef.Blobs) {
		return ErrMalformed
	}
	score := func(i int) float64 { return math.Float64frombits(uint64(ef.Ints[i])) }
	for i := range ef.Ints {
		if math.IsNaN(score(i)) {
			return ErrMalformed
		}
	}

	i := -1
	return tx.ZSetPut(k, func(*zset.ZSet) ([]byte, float64, bool) {
		i++
		if i == len(ef.Blobs) {
			return nil, 0, false
		}
		return ef.Blobs[i], score(i), true
	})
}

func applyZSetRemove(tx *Tx, k Key, ef *effect.Effect) error {
	_, err := tx.ZSetRemove(k, ef.Blobs...)
	return err
}

func applyZSetRemoveRange(tx *Tx, k Key, ef *effect.Effect) error {
	e, err := tx.LookupNoEffects(k)
	if err != nil {
		return err
	}
	first, last := ef.Ints[0], ef.Ints[1]
	if e == nil || e.Kind() != ZSet || first < 0 || first > last || last >= int64(e.ZSet().Len()) {
		return ErrMalformed
	}
	return tx.ZSetRemoveRange(k, int(first), int(last))
}
