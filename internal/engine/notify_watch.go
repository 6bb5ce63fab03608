package engine

import (
	"context"
	"slices"
	"sync/atomic"
)

// Watch is told when one of its keys is changed, for optimistic transactions
// (Redis: WATCH).
type Watch struct {
	dirty atomic.Bool
	keys  []Key
	items []*watching    // parallel to keys
	ids   map[keyID]bool // the set of keys; nil while they are few
}

// watching is a watch in the list of one of its keys.
type watching struct {
	w    *Watch
	at   int  // index in the list, or -1 once a change has removed it
	past bool // the key was there, but its time had come: as good as not there
}

// Dirty reports whether a watched key was changed, deleted or flushed since it
// was watched. A key whose time has come counts as changed once the
// transaction holds it, see Tx.Stale.
func (w *Watch) Dirty() bool { return w.dirty.Load() }

// Keys are the keys watched so far.
func (w *Watch) Keys() []Key { return w.keys }

// Watch begins to watch the keys with w; those that it watches already go on as
// they are, also on an error. The keys' bytes are copied.
func (e *Engine) Watch(ctx context.Context, w *Watch, keys ...Key) error {
	for _, k := range keys {
		if w.watching(k) {
			continue
		}
		tx, err := e.BeginKeyCtx(ctx, k)
		if err != nil {
			return err
		}
		s, id := tx.held[0], idOf(k)
		in := s.interested()
		x := &watching{w, len(in.watches[id]), tx.past(s, k)}
		in.watches[id] = append(in.watches[id], x)
		k.B = []byte(id.key)
		w.add(k, x)
		tx.Commit()
	}
	return nil
}

func (w *Watch) add(k Key, x *watching) {
	const few = 16
	w.keys, w.items = append(w.keys, k), append(w.items, x)
	if len(w.keys) <= few {
		return
	}
	if w.ids == nil {
		w.ids = map[keyID]bool{}
	}
	for _, k := range w.keys[len(w.ids):] {
		w.ids[idOf(k)] = true
	}
}

func (w *Watch) watching(k Key) bool {
	if w.ids != nil {
		return w.ids[keyID{k.DB, string(k.B)}]
	}
	return slices.ContainsFunc(w.keys, func(have Key) bool { return have.DB == k.DB && string(have.B) == string(k.B) })
}

// past reports whether the key is still there although its time has come.
func (tx *Tx) past(s *stripe, k Key) bool {
	e := s.lookup(k)
	return e != nil && e.Deadline() != 0 && tx.horizon() > e.Deadline()
}

// Unwatch ends the watching of all of w's keys and makes w clean again.
func (e *Engine) Unwatch(w *Watch) {
	for i, k := range w.keys {
		s := e.stripe(k.Hash)
		l := s.reach()
		if x := w.items[i]; x.at >= 0 {
			s.interest.unwatch(idOf(k), x)
		}
		s.settle()
		s.letGo(l)
	}
	w.keys, w.items, w.ids = nil, nil, nil
	w.dirty.Store(false)
}

// Stale reports whether a watched key was changed or has expired since. The
// transaction holds the watch's keys.
func (tx *Tx) Stale(w *Watch) (bool, error) {
	if w.Dirty() {
		return true, nil
	}
	for i, k := range w.keys {
		s, err := tx.need(k.Hash)
		if err != nil {
			return false, err
		}
		if w.Dirty() || tx.past(s, k) && !w.items[i].past {
			return true, nil
		}
	}
	return false, nil
}

// unwatch removes x from the list of a key. The last item of the list takes its place.
func (i *interest) unwatch(id keyID, x *watching) {
	list := i.watches[id]
	last := len(list) - 1
	list[last].at = x.at
	list[x.at] = list[last]
	list[last], x.at = nil, -1
	if i.watches[id] = list[:last]; last == 0 {
		delete(i.watches, id)
	}
}

// tellWatches marks the watches of a key that was changed. For one to whom the key
// was not there any more its deletion changes nothing.
func (tx *Tx) tellWatches(t touch) {
	k := Key{B: []byte(t.id.key), Hash: t.hash, DB: t.id.db}
	for _, x := range slices.Backward(t.s.interest.watches[t.id]) {
		switch {
		case t.past:
			x.past = true // it is as good as not there, as before
		case x.past && t.s.lookup(k) == nil:
			x.past = false
		case !x.past || !tx.past(t.s, k):
			x.w.dirty.Store(true)
			t.s.interest.unwatch(t.id, x) // later changes need not visit it
		}
	}
}
