package remote

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/residedb/reside/internal/base/overcommit"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote/internal/txn"
)

// watch is one attempt of a transaction whose connection already watches some keys.
type watch struct {
	unpin func()

	mu            sync.Mutex // guards the following
	tx            *txConn
	over, changed bool
}

func (s *servers) Watch(ctx context.Context, db int, keys []engine.Key) (command.RemoteWatch, error) {
	return s.watch(ctx, db, keys, nil)
}

func (s *servers) watch(ctx context.Context, db int, keys []engine.Key, hook commitHook) (command.RemoteWatch, error) {
	if len(keys) == 0 {
		return nil, store.ErrNoKeys
	}
	w := &watch{unpin: s.pin(keys)}
	span := s.startCall(ctx, "watch", db)
	err := s.retry(ctx, policy{}, func(prev *failure) (err error) {
		w.tx = &txConn{servers: s, db: db, prev: prev, hook: hook, isFinal: true}
		if err = w.tx.use(ctx, keys); err == nil {
			_, err = w.tx.conn.do(ctx, keyCommand("WATCH", keys))
		}
		if err != nil {
			w.tx.release()
		}
		return s.explain(err, keys)
	})
	endCall(span, err)
	if s.count.call(err) != nil {
		w.unpin()
		return nil, err
	}
	if s.near != nil { // an earlier change may not have reached the cache yet
		s.near.drop(keys)
	}
	return w, nil
}

// Changed asks the server whether a watched key has changed. A lost connection counts as a change, because the
// server has dropped the watch and Watch.Update would fail.
func (w *watch) Changed() bool {
	if !w.mu.TryLock() { // Update is running, and detects a change itself
		return false
	}
	defer w.mu.Unlock()
	if !w.over && !w.changed {
		_, err := w.tx.Read(w.tx.lifetime, nil, []txn.Args{stringArgs("PING")})
		w.changed = err != nil
	}
	return w.changed
}

func (w *watch) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.over = true
	w.tx.release()
	w.unpin()
}

func (w *watch) Update(ctx context.Context, p command.RemoteTx) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.Watched = slices.Clone(w.tx.keys)              // loading them detects a change before the function runs
	if overcommit.Enabled(ctx) && w.tx.conn != nil { // the function cannot run again after a refused commit
		if err := w.tx.conn.checkRoom(ctx, w.tx.keys); isFull(err) {
			w.tx.full = err
		}
	}
	result, err := w.tx.attempt(ctx, w.tx.watchConfig, p)
	if err != nil {
		if f := failureOf(err); f.retryable(false) { // nothing was written, and the watch is lost
			err = cmp.Or(w.tx.stopReason(ctx), store.ErrChanged)
		} else {
			err = f.err
		}
	}
	w.changed = err == store.ErrChanged
	return w.tx.count.call(cmp.Or(err, result))
}
