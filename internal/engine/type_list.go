package engine

import (
	"math"
	"slices"

	"github.com/residedb/reside/internal/ds/list"
	"github.com/residedb/reside/internal/effect"
)

// List returns the value of an entry of kind List.
func (e *Entry) List() *list.List { return e.Collection().(*list.List) }

// listKind implements lists. An element has one part.
type listKind struct {
	container[list.List, *list.List]
}

func (listKind) name() string            { return "list" }
func (listKind) order() Order            { return InOrder }
func (listKind) operations() []operation { return listOperations[:] }

func (listKind) build(parts [][]byte, _ int64, _ *Limits) (Collection, error) {
	l := list.New()
	l.Expect(len(parts), totalLen(parts), maxLen(parts, 1))
	return l, nil
}

func (listKind) add(coll Collection, parts [][]byte, lim *Limits) (n int, ok bool) {
	l := coll.(*list.List)
	for _, v := range parts {
		l.Push(true, v)
	}
	l.AfterAdd(lim.List)
	return len(parts), true
}

func (listKind) each(coll Collection, emit func(parts ...[]byte)) {
	coll.(*list.List).Each(0, true, func(v []byte) bool {
		emit(v)
		return true
	})
}

func (listKind) visit(coll Collection, fixed bool) reader {
	return listReader{coll.(*list.List).Visit(fixed)}
}

type listReader struct{ *list.Visit }

func (r listReader) each(emit func(parts [][]byte)) {
	parts := make([][]byte, 1)
	r.Each(func(v []byte) {
		parts[0] = v
		emit(parts)
	})
}

// ListPush pushes elements one by one onto the tail of the list if back is set, and otherwise onto the head. It
// returns the new length. (LPUSH, RPUSH)
func (tx *Tx) ListPush(k Key, back bool, elements ...[]byte) (int, error) {
	s, e, err := tx.edit(k, List)
	if err != nil {
		return 0, err
	}
	if e == nil {
		e = tx.create(s, k, List, list.New())
	}

	l := e.List()
	if s.hasCursors() {
		tx.beforeSplices(s, k, e, Splice{At: endIndex(back, l.Len()), Added: len(elements)})
	}
	if tx.needsUndo(k) {
		op := undoPushFront
		if back {
			op = undoPushBack
		}
		tx.logInverse(undoRecord{op: op, entry: e, n: int64(len(elements))}, 0)
	}
	l.PushAll(back, elements, tx.Limits().List)
	tx.recordChange(s, k, e, effect.ListPush, []int64{encodeSide(back)}, elements...)
	return l.Len(), nil
}

func totalLen(elements [][]byte) (bytes int) {
	for _, v := range elements {
		bytes += len(v)
	}
	return bytes
}

// endIndex returns the start index of a range at one end of a list: i if the range is at the tail (back is true),
// and 0 if it is at the head.
func endIndex(back bool, i int) int {
	if back {
		return i
	}
	return 0
}

func encodeSide(back bool) int64 {
	if back {
		return 1
	}
	return 0
}

// ListPop removes up to limit elements from the tail (back) or head of the list. It returns them outermost first,
// in the transaction's arena, or nil if the key does not exist. limit must be positive. (LPOP, RPOP)
func (tx *Tx) ListPop(k Key, back bool, limit int64) ([][]byte, error) {
	s, e, err := tx.edit(k, List)
	if err != nil || e == nil {
		return nil, err
	}
	l := e.List()
	n := int(min(limit, int64(l.Len())))
	if s.hasCursors() {
		tx.beforeSplices(s, k, e, Splice{At: endIndex(back, l.Len()-n), Removed: n})
	}
	if tx.needsUndo(k) {
		tx.undoRemoveRange(e, endIndex(back, l.Len()-n), n)
	}

	popped := tx.MakeSlices(n)
	for range n {
		popped = append(popped, tx.Copy(l.Pop(back)))
	}
	l.AfterRemove(tx.Limits().List)
	tx.recordChange(s, k, e, effect.ListPop, []int64{encodeSide(back), int64(n)})
	return popped, nil
}

// reinsert undoes a removal from one end of l: it pushes the saved elements, which are in list order, onto the tail
// if back is true, and otherwise onto the head.
func reinsert(l *list.List, back bool, kept [][]byte) {
	if !back {
		slices.Reverse(kept)
	}
	for _, v := range kept {
		l.Push(back, v)
	}
}

// undoRemoveRange logs an undo record that restores the n list elements starting at index at. The range must be at
// one end of the list.
func (tx *Tx) undoRemoveRange(e *Entry, at, n int) {
	l := e.List()
	kept := make([][]byte, 0, n)
	l.Each(at, true, func(v []byte) bool {
		kept = append(kept, append([]byte(nil), v...))
		return len(kept) < n
	})
	tx.logInverseFunc(e, n*sliceSize+totalLen(kept), func() { reinsert(l, at > 0, kept) })
}

// removeRange removes n list elements starting at index at, and logs an undo record. The range must be at one end
// of the list.
func (tx *Tx) removeRange(k Key, e *Entry, at, n int) {
	if tx.needsUndo(k) {
		tx.undoRemoveRange(e, at, n)
	}
	e.List().Delete(at, n)
	e.List().AfterRemove(tx.Limits().List)
}

// ListSet replaces the element at index i, which must be in range. (LSET)
func (tx *Tx) ListSet(k Key, i int, v []byte) error {
	s, e, err := tx.edit(k, List)
	if err != nil || e == nil {
		return err
	}
	l := e.List()
	if s.hasCursors() {
		tx.beforeSplices(s, k, e, Splice{At: i, Removed: 1, Added: 1})
	}
	if tx.needsUndo(k) {
		old := append([]byte(nil), l.Index(i)...)
		tx.logInverseFunc(e, len(old), func() { l.Set(i, old) })
	}
	l.BeforeAdd(1, len(v), tx.Limits().List) // counted as an addition, although it replaces an element
	l.Set(i, v)
	l.AfterRemove(tx.Limits().List)
	tx.recordChange(s, k, e, effect.ListSet, []int64{int64(i)}, v)
	return nil
}

// ListInsert inserts v before or after pivot, whose first occurrence is at index at. It returns the new length.
// (LINSERT)
func (tx *Tx) ListInsert(k Key, at int, after bool, pivot, v []byte) (int, error) {
	if after {
		return tx.listInsert(k, at+1, v, []byte("AFTER"), pivot)
	}
	return tx.listInsert(k, at, v, []byte("BEFORE"), pivot)
}

// listInsert inserts blobs[0] before index i and returns the new length. blobs are the arguments of
// effect.ListInsert.
func (tx *Tx) listInsert(k Key, i int, blobs ...[]byte) (int, error) {
	if err := tx.RequireFeatureLevel(effect.ListInsert.Level()); err != nil {
		return 0, err
	}
	v := blobs[0]
	s, e, err := tx.edit(k, List)
	if err != nil || e == nil {
		return 0, err
	}

	l := e.List()
	if s.hasCursors() {
		tx.beforeSplices(s, k, e, Splice{At: i, Added: 1})
	}
	if tx.needsUndo(k) {
		tx.logInverseFunc(e, 0, func() { l.Delete(i, 1) })
	}
	l.BeforeAdd(1, len(v), tx.Limits().List)
	l.Insert(i, v)
	tx.recordChange(s, k, e, effect.ListInsert, []int64{int64(i)}, blobs...)
	return l.Len(), nil
}

// ListRemove removes the first count elements equal to v, searching from the tail if count is negative, or all of
// them if count is 0. It returns the number removed. (LREM)
func (tx *Tx) ListRemove(k Key, count int, v []byte) (int, error) {
	s, e, err := tx.edit(k, List)
	if err != nil || e == nil {
		return 0, err
	}
	l := e.List()
	found := matches(l, count, v)
	if len(found) == 0 {
		return 0, nil
	}

	if s.hasCursors() {
		splices := make([]Splice, len(found))
		for i, at := range found {
			splices[i] = Splice{At: at, Removed: 1}
		}
		tx.beforeSplices(s, k, e, splices...)
	}
	if tx.needsUndo(k) {
		v := slices.Clone(v)
		tx.logInverseFunc(e, len(v)+8*cap(found), func() {
			for _, i := range found {
				l.Insert(i, v)
			}
		})
	}
	l.DeleteAll(found)
	l.AfterRemove(tx.Limits().List)
	tx.recordChange(s, k, e, effect.ListRemove, []int64{int64(count)}, v)
	return len(found), nil
}

// matches returns, in ascending order, the indexes of the elements that LREM with count and v removes from l.
func matches(l *list.List, count int, v []byte) []int {
	var found []int
	forward := count >= 0
	if !forward {
		count = -count
	}

	l.Find(v, l.Len(), forward, func(i int) bool {
		found = append(found, i)
		return count == 0 || len(found) < count
	})
	if !forward {
		slices.Reverse(found)
	}
	return found
}

// ListTrim keeps only the elements at indexes first through last, or none if first > last. (LTRIM)
func (tx *Tx) ListTrim(k Key, first, last int) error {
	s, e, err := tx.edit(k, List)
	if err != nil || e == nil {
		return err
	}

	n := e.List().Len()
	if first > last {
		first, last = n, n-1
	}
	if s.hasCursors() {
		tx.beforeSplices(s, k, e, Splice{Removed: first}, Splice{At: last + 1, Removed: n - last - 1})
	}
	if last+1 < n {
		tx.removeRange(k, e, last+1, n-last-1)
	}
	if first > 0 {
		tx.removeRange(k, e, 0, min(first, last+1))
	}
	tx.recordChange(s, k, e, effect.ListTrim, []int64{int64(first), int64(last)})
	return nil
}

var listOperations = [...]operation{
	effect.ListPush & 15:   {1, 1, applyListPush},
	effect.ListPop & 15:    {2, 0, applyListPop},
	effect.ListSet & 15:    {1, 1, applyListSet},
	effect.ListInsert & 15: {1, 1, applyListInsert},
	effect.ListRemove & 15: {1, 1, applyListRemove},
	effect.ListTrim & 15:   {2, 0, applyListTrim},
}

func applyListPush(tx *Tx, k Key, ef *effect.Effect) error {
	_, err := tx.ListPush(k, ef.Ints[0] != 0, ef.Blobs...)
	return err
}

func applyListPop(tx *Tx, k Key, ef *effect.Effect) error {
	n := ef.Ints[1]
	if err := tx.checkList(k, func(length int64) bool { return n > 0 && n <= length }); err != nil {
		return err
	}
	_, err := tx.ListPop(k, ef.Ints[0] != 0, n)
	return err
}

func applyListSet(tx *Tx, k Key, ef *effect.Effect) error {
	i := ef.Ints[0]
	if err := tx.checkList(k, func(length int64) bool { return i >= 0 && i < length }); err != nil {
		return err
	}
	return tx.ListSet(k, int(i), ef.Blobs[0])
}

func applyListInsert(tx *Tx, k Key, ef *effect.Effect) error {
	i := ef.Ints[0]
	if err := tx.checkList(k, func(length int64) bool { return i >= 0 && i <= length }); err != nil {
		return err
	}
	_, err := tx.listInsert(k, int(i), ef.Blobs...)
	return err
}

func applyListRemove(tx *Tx, k Key, ef *effect.Effect) error {
	_, err := tx.ListRemove(k, int(min(max(ef.Ints[0], -math.MaxInt), math.MaxInt)), ef.Blobs[0])
	return err
}

func applyListTrim(tx *Tx, k Key, ef *effect.Effect) error {
	first, last := ef.Ints[0], ef.Ints[1]
	if err := tx.checkList(k, func(length int64) bool { return first >= 0 && last < length }); err != nil {
		return err
	}
	return tx.ListTrim(k, int(first), int(last))
}

// checkList checks that a logged effect can be applied to the list at k. It returns ErrMalformed unless k holds a
// list and the callback valid accepts its length.
func (tx *Tx) checkList(k Key, valid func(length int64) bool) error {
	e, err := tx.LookupNoEffects(k)
	if err != nil {
		return err
	}
	if e == nil || e.Kind() != List || !valid(int64(e.List().Len())) {
		return ErrMalformed
	}
	return nil
}
