package server

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// watches holds the keys that a client watches, by engine.
type watches struct {
	own    engine.Watch // on the server's engine
	others atomic.Pointer[[]*engineWatch]
}

// An engineWatch holds the keys that a client watches on a fork. The end of the fork counts as a change.
type engineWatch struct {
	engine.Watch
	eng *engine.Engine
}

func (ws *watches) list() []*engineWatch {
	if list := ws.others.Load(); list != nil {
		return *list
	}
	return nil
}

// add adds a separate watch for e, which is not the server's engine.
func (ws *watches) add(e *engine.Engine) {
	list := append(slices.Clip(ws.list()), &engineWatch{eng: e})
	ws.others.Store(&list)
}

// on returns the watch for e.
func (ws *watches) on(e *engine.Engine) *engine.Watch {
	for _, w := range ws.list() {
		if w.eng == e {
			return &w.Watch
		}
	}
	return &ws.own
}

// clear unwatches all keys. own is the server's engine.
func (ws *watches) clear(own *engine.Engine) {
	own.Unwatch(&ws.own)
	if list := ws.list(); list != nil {
		for _, w := range list {
			w.eng.Unwatch(&w.Watch)
		}
		ws.others.Store(nil)
	}
}

// dirty reports whether a watched key may have changed. It may be called from any goroutine.
func (ws *watches) dirty() bool {
	return ws.own.Dirty() || slices.ContainsFunc(ws.list(), func(w *engineWatch) bool { return w.Dirty() || w.eng.Closed() })
}

// staleOutside reports whether a key that is watched on an engine other than e may have changed.
func (ws *watches) staleOutside(ctx context.Context, e *engine.Engine) bool {
	return slices.ContainsFunc(ws.list(), func(w *engineWatch) bool { return w.eng != e && w.stale(ctx) })
}

func (w *engineWatch) stale(ctx context.Context) (stale bool) {
	_, err := runner.Run(ctx, w.eng, 0, w.Keys(), func(tx *engine.Tx) (err error) {
		stale, err = tx.Stale(&w.Watch)
		return err
	})
	return stale || err != nil
}
