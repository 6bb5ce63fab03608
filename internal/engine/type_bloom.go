package engine

import (
	"github.com/residedb/reside/internal/ds/bloom"
	"github.com/residedb/reside/internal/effect"
)

// Bloom returns the value of an entry of kind Bloom.
func (e *Entry) Bloom() *bloom.Filter { return e.Collection().(*bloom.Filter) }

// bloomKind implements Bloom filters. An element has one part, a serialized piece (see package bloom).
type bloomKind struct {
	cloning[bloom.Filter, *bloom.Filter]
}

func (bloomKind) name() string            { return "MBbloom--" }
func (bloomKind) order() Order            { return InOrder }
func (bloomKind) operations() []operation { return bloomOperations[:] }

func (bloomKind) build([][]byte, int64, *Limits) (Collection, error) { return new(bloom.Filter), nil }

func (bloomKind) add(coll Collection, parts [][]byte, _ *Limits) (n int, ok bool) {
	for _, p := range parts {
		if !coll.(*bloom.Filter).AddPiece(p) {
			return 0, false
		}
	}
	return len(parts), true
}

func (bloomKind) each(coll Collection, emit func(parts ...[]byte)) {
	f := coll.(*bloom.Filter)
	for i := range f.Len() {
		emit(f.Piece(i))
	}
}

func (bloomKind) visit(coll Collection, _ bool) reader {
	f := coll.(*bloom.Filter).Clone()
	return &pieceReader{count: f.Len(), piece: f.Piece}
}

// BloomCreate creates a filter with the valid header h at k, which must not exist. (BF.RESERVE, BF.LOADCHUNK)
func (tx *Tx) BloomCreate(k Key, h bloom.Header) error {
	s, _, err := tx.edit(k, Bloom)
	if err != nil {
		return err
	}
	e := tx.create(s, k, Bloom, bloom.New(h))
	tx.recordChange(s, k, e, effect.BloomCreate, nil, h.Append(nil))
	return nil
}

// BloomAdd adds items to the filter at key, which must exist, and reports for each whether it was new. If an item does
// not fit, BloomAdd stops before it, and full is the reason. (BF.ADD)
func (tx *Tx) BloomAdd(key Key, items ...[]byte) (added []bool, full, err error) {
	s, entry, err := tx.edit(key, Bloom)
	if err != nil {
		return nil, nil, err
	}
	f := entry.Bloom()
	var undo *bloom.Undo
	if tx.needsUndo(key) {
		undo = f.NewUndo()
	}

	limit := tx.MaxValue(&key)
	var recorded [][]byte
	for _, item := range items {
		var isNew bool
		if isNew, full = f.AddWithin(item, undo, limit); full != nil {
			break
		}
		added = append(added, isNew)
		if isNew {
			recorded = append(recorded, item)
		}
	}

	if len(recorded) > 0 {
		if undo != nil {
			tx.logInverseFunc(entry, undo.Bytes(), func() { f.Revert(undo) })
		}
		tx.recordChange(s, key, entry, effect.BloomAdd, nil, recorded...)
	}
	return added, full, nil
}

// BloomWrite replaces bits of the filter at k, which must exist and have room for them; see bloom.Filter.WriteAt.
// (BF.LOADCHUNK)
func (tx *Tx) BloomWrite(k Key, offset int64, bits []byte) error {
	s, e, err := tx.edit(k, Bloom)
	if err != nil {
		return err
	}
	f := e.Bloom()
	if tx.needsUndo(k) {
		old := make([]byte, len(bits))
		f.ReadAt(old, offset)
		tx.logInverseFunc(e, len(old), func() { f.WriteAt(old, offset) })
	}
	f.WriteAt(bits, offset)
	tx.recordChange(s, k, e, effect.BloomWrite, []int64{offset}, bits)
	return nil
}

var bloomOperations = [...]operation{
	effect.BloomCreate & 15: {0, 1, applyBloom},
	effect.BloomAdd & 15:    {0, 1, applyBloom},
	effect.BloomWrite & 15:  {1, 1, applyBloom},
}

func applyBloom(tx *Tx, k Key, ef *effect.Effect) error {
	e, err := tx.LookupNoEffects(k)
	switch {
	case err != nil:
		return err
	case ef.Op == effect.BloomCreate:
		if h, ok := bloom.ParseHeader(ef.Blobs[0]); ok && e == nil {
			return tx.BloomCreate(k, h)
		}
	case e == nil || e.Kind() != Bloom:
	case ef.Op == effect.BloomAdd:
		if _, full, err := tx.BloomAdd(k, ef.Blobs...); full == nil {
			return err
		}
	case len(ef.Blobs[0]) <= e.Bloom().Rest(ef.Ints[0]):
		return tx.BloomWrite(k, ef.Ints[0], ef.Blobs[0])
	}
	return ErrMalformed
}
