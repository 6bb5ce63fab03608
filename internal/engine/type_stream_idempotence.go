package engine

import (
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
)

// StreamWindow sets the window in which an existing stream remembers idempotent IDs, and forgets all that it has.
// (XCFGSET)
func (tx *Tx) StreamWindow(k Key, w stream.Window) error {
	s, e, err := tx.editStream(k, false)
	if err != nil || e == nil {
		return err
	}
	if err := tx.RequireFeatureLevel(effect.StreamWindow.Level()); err != nil {
		return err
	}

	x := e.Stream()
	old := x.Idempotence()
	d := stream.NewIdempotence(w)
	if old != nil {
		d.Added = old.Added
		d.Duplicates = old.Duplicates
	}

	if tx.needsUndo(k) {
		tx.logInverseFunc(e, int(old.Bytes()), func() { x.SetIdempotence(old) })
	}
	x.SetIdempotence(d)
	tx.recordMetaChange(s, k, e, effect.StreamWindow, []int64{w.Duration, w.Size})
	return nil
}

// StreamRemember records that producer has added the entry id under the idempotent ID iid, and forgets the entries
// whose ID has a time before start. The stream must exist and have a window. (XADD with IDMP, XIDMPRECORD)
func (tx *Tx) StreamRemember(k Key, producer, iid []byte, id stream.ID, start uint64) error {
	s, e, err := tx.editStream(k, false)
	if err != nil {
		return err
	}

	x := e.Stream()
	m := &stream.Message{Producer: string(producer), IID: string(iid), ID: id}
	undo := tx.needsUndo(k)
	before := x.Bytes()
	removed := x.Remember(m, start)
	if undo {
		retained := len(producer) + len(iid) + int(max(before-x.Bytes(), 0))
		tx.logInverseFunc(e, retained, func() { x.Forget(m, removed) })
	}
	tx.recordMetaChange(s, k, e, effect.StreamRemember, append(encodeIDs(id), int64(start)), producer, iid)
	return nil
}

// StreamCountDuplicate counts a retry of an idempotent XADD on a stream that has a window. Like StreamPoll, it makes
// no change that is logged or rolled back.
func (tx *Tx) StreamCountDuplicate(k Key) error {
	_, e, err := tx.editStream(k, false)
	if e != nil {
		e.Stream().Idempotence().Duplicates++
	}
	return err
}

func applyStreamWindow(tx *Tx, k Key, ef *effect.Effect) error {
	w := stream.Window{Duration: ef.Ints[0], Size: ef.Ints[1]}
	if !w.Valid() {
		return ErrMalformed
	}
	return tx.StreamWindow(k, w)
}

func applyStreamRemember(tx *Tx, k Key, ef *effect.Effect) error {
	x, err := tx.peekStream(k)
	if err != nil {
		return err
	}
	if x.Idempotence() == nil {
		return ErrMalformed
	}
	return tx.StreamRemember(k, ef.Blobs[0], ef.Blobs[1], decodeIDs(ef.Ints)[0], uint64(ef.Ints[2]))
}
