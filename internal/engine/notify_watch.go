package engine

import (
	"context"
	"slices"
	"sync/atomic"
)

// Watch detects changes to a set of keys, for optimistic transactions (Redis: WATCH).
type Watch struct {
	dirty atomic.Bool
	keys  []Key
	items []*watchItem   // parallel to keys
	ids   map[keyID]bool // the set of keys; nil while they are few
}

// watchItem is the entry of a Watch in the list of one of its keys.
type watchItem struct {
	watch   *Watch
	at      int  // index in the list, or -1 once a change has removed it
	expired bool // the key had expired but was not yet deleted, so it counts as missing
}

// Dirty reports whether a watched key was changed, deleted or flushed since it was watched. It does not detect a
// key that has expired but is not yet deleted; [Tx.Stale] does.
func (w *Watch) Dirty() bool { return w.dirty.Load() }

// Keys returns the watched keys.
func (w *Watch) Keys() []Key { return w.keys }

// Watch adds keys to w, copying their bytes. Keys that w already watches keep their state, even if Watch fails.
func (e *Engine) Watch(ctx context.Context, w *Watch, keys ...Key) error {
	for _, k := range keys {
		if w.contains(k) {
			continue
		}
		tx, err := e.beginKey(ctx, k.Hash, true)
		if err != nil {
			return err
		}

		s := tx.held[0]
		id := idOf(k)
		in := s.ensureInterest()
		item := &watchItem{w, len(in.watches[id]), tx.isExpired(s, k)}
		in.watches[id] = append(in.watches[id], item)
		if item.at == 0 {
			*in.count(k.Hash)++
		}

		k.B = []byte(id.key)
		w.add(k, item)
		tx.Commit()
	}
	return nil
}

func (w *Watch) add(k Key, item *watchItem) {
	const few = 16
	w.keys = append(w.keys, k)
	w.items = append(w.items, item)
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

func (w *Watch) contains(k Key) bool {
	if w.ids != nil {
		return w.ids[keyID{k.DB, string(k.B)}]
	}
	return slices.ContainsFunc(w.keys, func(have Key) bool { return have.DB == k.DB && string(have.B) == string(k.B) })
}

// isExpired reports whether k has expired but has not been deleted yet.
func (tx *Tx) isExpired(s *stripe, k Key) bool {
	e := s.lookup(k)
	return e != nil && e.Deadline() != 0 && tx.keyCutoff(k.Hash, k.DB) > e.Deadline()
}

// Unwatch removes all keys from w and clears its dirty flag.
func (e *Engine) Unwatch(w *Watch) {
	for i, k := range w.keys {
		s := e.stripe(k.Hash)
		s.lock()
		if item := w.items[i]; item.at >= 0 {
			s.interest.unwatch(idOf(k), item)
		}
		s.dropIdleInterest()
		s.unlock()
	}

	w.keys = nil
	w.items = nil
	w.ids = nil
	w.dirty.Store(false)
}

// Stale reports whether a key of w has changed or expired since it was watched. It locks the watched keys that the
// transaction does not hold yet.
func (tx *Tx) Stale(w *Watch) (bool, error) {
	if w.Dirty() {
		return true, nil
	}
	for i, k := range w.keys {
		s, err := tx.need(k.Hash)
		if err != nil {
			return false, err
		}
		if w.Dirty() {
			return true, nil
		}
		if tx.isExpired(s, k) && !w.items[i].expired {
			return true, nil
		}
	}
	return false, nil
}

// unwatch removes item from the watch list of the key id, by moving the last item into its slot.
func (i *interest) unwatch(id keyID, item *watchItem) {
	list := i.watches[id]
	last := len(list) - 1
	list[last].at = item.at
	list[item.at] = list[last]
	list[last] = nil
	item.at = -1
	i.watches[id] = list[:last]
	if last == 0 {
		delete(i.watches, id)
		*i.count(HashString(id.key))--
	}
}

// dirtyWatches marks each WATCH on the modified key t as dirty. If the key had already expired when it was watched,
// its deletion does not count as a change.
func (tx *Tx) dirtyWatches(t touch) {
	k := Key{B: []byte(t.id.key), Hash: t.hash, DB: t.id.db}
	for _, item := range slices.Backward(t.stripe.interest.watches[t.id]) {
		switch {
		case t.expired:
			item.expired = true // the key still counts as missing
		case item.expired && t.stripe.lookup(k) == nil:
			item.expired = false
		case !item.expired || !tx.isExpired(t.stripe, k):
			item.watch.dirty.Store(true)
			t.stripe.interest.unwatch(t.id, item) // later changes need not visit it
		}
	}
}
