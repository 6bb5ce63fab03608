package engine

import (
	"slices"

	"github.com/residedb/reside/internal/ds/set"
	"github.com/residedb/reside/internal/effect"
)

// Set returns the value of an entry of kind Set.
func (e *Entry) Set() *set.Set { return e.Collection().(*set.Set) }

// setKind implements sets. An element has one part, the member.
type setKind struct {
	container[set.Set, *set.Set]
}

func (setKind) name() string            { return "set" }
func (setKind) order() Order            { return AnyOrder }
func (setKind) operations() []operation { return setOperations[:] }

func (setKind) build(parts [][]byte, _ int64, lim *Limits) (Collection, error) {
	s := set.New(parts[0], lim.Set)
	s.Expect(len(parts), totalLen(parts), maxLen(parts, 1), lim.Set)
	return s, nil
}

func (setKind) add(coll Collection, parts [][]byte, lim *Limits) (n int, ok bool) {
	s := coll.(*set.Set)
	ok = true
	for _, m := range parts {
		if added := s.Add(m, lim.Set); !added {
			ok = false
		}
	}
	return len(parts), ok
}

func (setKind) each(coll Collection, emit func(parts ...[]byte)) {
	coll.(*set.Set).Each(func(m []byte) bool {
		emit(slices.Clone(m))
		return true
	})
}

func (setKind) visit(coll Collection, fixed bool) reader {
	return setReader{coll.(*set.Set).Visit(fixed)}
}

type setReader struct{ *set.Visit }

func (r setReader) each(emit func(parts [][]byte)) {
	parts := make([][]byte, 1)
	r.Each(func(m []byte) {
		parts[0] = m
		emit(parts)
	})
}

// SetAdd adds members and returns the number that were new. (SADD)
func (tx *Tx) SetAdd(k Key, members ...[]byte) (int, error) {
	s, e, err := tx.edit(k, Set)
	if err != nil {
		return 0, err
	}
	lim := tx.Limits().Set
	if e == nil {
		e = tx.create(s, k, Set, set.New(members[0], lim))
	}

	coll := e.Set()
	added := 0
	for _, m := range members {
		if !coll.Add(m, lim) {
			continue
		}
		added++
		if tx.needsUndo(k) {
			tx.logInverseOf(e, undoDeleteMember, m, 0)
		}
	}

	if added > 0 {
		tx.recordChange(s, k, e, effect.SetAdd, nil, members...)
	}
	return added, nil
}

// SetRemove removes members and returns the number that existed. (SREM, SPOP)
func (tx *Tx) SetRemove(k Key, members ...[]byte) (int, error) {
	s, e, err := tx.edit(k, Set)
	if err != nil || e == nil {
		return 0, err
	}

	coll := e.Set()
	removed := 0
	for _, m := range members {
		if !coll.Remove(m) {
			continue
		}
		removed++
		if tx.needsUndo(k) {
			tx.logInverseOf(e, undoAddMember, m, 0)
		}
	}

	if removed > 0 {
		tx.recordChange(s, k, e, effect.SetRemove, nil, members...)
	}
	return removed, nil
}

var setOperations = [...]operation{
	effect.SetAdd & 15:    {0, 1, applySetAdd},
	effect.SetRemove & 15: {0, 1, applySetRemove},
}

func applySetAdd(tx *Tx, k Key, ef *effect.Effect) error {
	_, err := tx.SetAdd(k, ef.Blobs...)
	return err
}

func applySetRemove(tx *Tx, k Key, ef *effect.Effect) error {
	_, err := tx.SetRemove(k, ef.Blobs...)
	return err
}
