package store

import (
	"context"
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// A Watch is an optimistic transaction. The caller reads some keys, computes for as long as it needs without
// holding a lock, and then writes with Update, which succeeds only if none of the watched keys has changed.
//
//	w, err := s.Watch(ctx, "stock")
//	if err != nil { ... }
//	defer w.Close()
//	n, _, err := stock.Get(ctx)
//	plan := compute(n)
//	err = w.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
//		return stock.In(tx).Set(ctx, plan)
//	}) // on store.ErrChanged, start again
type Watch struct {
	store  *Store
	mu     sync.Mutex
	watch  engine.Watch
	remote command.RemoteWatch // replaces watch for a remote store
	done   bool
}

// Watch starts watching the keys for changes. The caller must call Close or Update on the result. O(1) per key.
//
// Redis: WATCH
func (s *Store) Watch(ctx context.Context, keys ...string) (*Watch, error) {
	if s.target().Engine.InTx(ctx) {
		return nil, engine.ErrCannotJoin
	}
	if s.target().Remote != nil {
		remote, err := s.target().Remote.Watch(ctx, s.target().DB, s.keys(keys))
		if err != nil {
			return nil, err
		}
		return &Watch{store: s, remote: remote}, nil
	}
	if err := runner.Admit(ctx, s.eng, 0); err != nil {
		return nil, err
	}
	w := &Watch{store: s}
	if err := s.eng.Watch(ctx, &w.watch, s.keys(keys)...); err != nil {
		s.eng.Unwatch(&w.watch)
		return nil, err
	}
	return w, nil
}

// Changed reports whether a watched key has been changed, deleted or flushed. Only Update detects that a key has
// expired.
func (w *Watch) Changed() bool { return w.watch.Dirty() || (w.remote != nil && w.remote.Changed()) }

// Update runs fn as Store.Update does, provided that no watched key has changed since the watch began. Otherwise it
// returns ErrChanged without running fn. In both cases the watch ends, and a second Update returns ErrTxDone.
//
// Redis: MULTI, EXEC after WATCH
func (w *Watch) Update(ctx context.Context, fn TxFunc, keys ...string) error {
	p := runner.Options{Watch: &w.watch, Func: fn.entry()}
	if t := w.store.target().Handles.Tracer(); t != nil {
		return w.store.traceTx(ctx, t, "Watch.Update", fn, func(ctx context.Context, fn TxFunc) error {
			return w.update(ctx, fn, keys, p)
		})
	}
	return w.update(ctx, fn, keys, p)
}

func (w *Watch) update(ctx context.Context, fn TxFunc, keys []string, p runner.Options) error {
	if w.store.target().Engine.InTx(ctx) {
		return engine.ErrCannotJoin
	}
	if err := runner.Admit(ctx, w.store.target().Engine, 0); err != nil {
		return err
	}
	if !w.end() {
		return ErrTxDone
	}
	defer w.unwatch()
	if w.remote != nil {
		return w.remote.Update(ctx, w.store.remoteTx(ctx, fn, keys, false))
	}
	return w.store.transact(ctx, fn, keys, p)
}

// Close ends the watch. It may be called more than once.
//
// Redis: UNWATCH
func (w *Watch) Close() {
	if w.end() {
		w.unwatch()
	}
}

func (w *Watch) unwatch() {
	if w.remote != nil {
		w.remote.Close()
	}
	w.store.eng.Unwatch(&w.watch)
}

// end marks the watch as ended, and reports whether it was active until now.
func (w *Watch) end() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	first := !w.done
	w.done = true
	return first
}
