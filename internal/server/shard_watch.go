package server

import (
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// execAcrossForks runs an EXEC whose client also watches keys on other forks. These forks first confirm that they
// still lead, because a deposed leader sees no changes. The transaction then locks the watched keys while it holds
// its own. Only one such transaction runs at a time, so they cannot deadlock.
func (sr *shardRouter) execAcrossForks(exec *command.Named, argv [][]byte) error {
	if !sr.confirmWatches() {
		sr.conn.endMulti()
		sr.conn.out.NullArray()
		return nil
	}
	sr.shards.crossFork.Lock()
	defer sr.shards.crossFork.Unlock()
	return sr.conn.run(exec, argv, nil)
}

// confirmWatches reports whether the other forks on which the client watches keys still lead their shards.
func (sr *shardRouter) confirmWatches() bool {
	var others []forkCommit
	for _, f := range sr.watched {
		if f == sr.fork {
			continue
		}
		if sr.shards.routes().forks[f.shard] != f {
			return false
		}
		others = append(others, forkCommit{fork: f, point: engine.CommitPoint{Position: engine.LeadPosition}})
	}
	return sr.confirmAll(others)
}

func (sr *shardRouter) watchesOtherForks() bool {
	return slices.ContainsFunc(sr.watched, func(f *fork) bool { return f != sr.fork })
}
