package server

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// A forkWatch holds the keys that a client watches on one fork. The end of the fork counts as a change.
type forkWatch struct {
	engine.Watch
	fork *fork
}

// forkWatches returns the client's watches. It may be called from any goroutine.
func (sc *shardClient) forkWatches() []*forkWatch {
	if list := sc.watches.Load(); list != nil {
		return *list
	}
	return nil
}

// addWatch ensures that the client has a watch on the fork of the running command.
func (sc *shardClient) addWatch() {
	if !slices.ContainsFunc(sc.forkWatches(), func(w *forkWatch) bool { return w.fork == sc.fork }) {
		list := append(slices.Clip(sc.forkWatches()), &forkWatch{fork: sc.fork})
		sc.watches.Store(&list)
	}
}

// currentWatch returns the client's watch on the engine of the running command.
func (c *conn) currentWatch() *engine.Watch {
	if c.shard != nil {
		for _, w := range c.shard.forkWatches() {
			if w.fork == c.shard.fork {
				return &w.Watch
			}
		}
	}
	return &c.watch
}

func (sc *shardClient) unwatch() {
	for _, w := range sc.forkWatches() {
		w.fork.eng.Unwatch(&w.Watch)
	}
	sc.watches.Store(nil)
}

// dirty reports whether a watched key may have changed. It may be called from any goroutine.
func (sc *shardClient) dirty() bool {
	return slices.ContainsFunc(sc.forkWatches(), func(w *forkWatch) bool { return w.Dirty() || w.fork.eng.Closed() })
}

func (sc *shardClient) watchesOtherForks() bool {
	return slices.ContainsFunc(sc.forkWatches(), func(w *forkWatch) bool { return w.fork != sc.fork })
}

// execAcrossForks runs an EXEC whose client also watches keys on other forks. These forks first confirm that they
// still lead, because a deposed leader sees no changes. The transaction then locks the watched keys while it holds
// its own. Only one such transaction runs at a time, so they cannot deadlock.
func (c *conn) execAcrossForks(m *multi) error {
	var others []forkCommit
	replaced := false
	for _, w := range c.shard.forkWatches() {
		if w.fork != c.shard.fork {
			others = append(others, forkCommit{fork: w.fork, point: engine.CommitPoint{Position: engine.LeadPosition}})
			replaced = replaced || c.srv.shards.routes().forks[w.fork.shard] != w.fork
		}
	}
	if replaced || !c.confirmAll(others) {
		c.out.NullArray()
		return nil
	}
	c.srv.shards.crossFork.Lock()
	defer c.srv.shards.crossFork.Unlock()
	return c.execQueue(m)
}

// staleOnOtherForks reports whether a key that the client watches outside the running command's fork may have changed.
func (c *conn) staleOnOtherForks() bool {
	return slices.ContainsFunc(c.shard.forkWatches(), func(w *forkWatch) bool { return w.fork != c.shard.fork && w.stale(c.srv.ctx) })
}

func (w *forkWatch) stale(ctx context.Context) (stale bool) {
	_, err := runner.Run(ctx, w.fork.eng, 0, w.Keys(), func(tx *engine.Tx) (err error) {
		stale, err = tx.Stale(&w.Watch)
		return err
	})
	return stale || err != nil
}
