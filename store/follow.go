package store

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/replicate"
)

// Replicate sends the store's data and then every change to f, as package replicate describes. It runs until ctx is
// done, the store is closed, f returns an error, or f falls too far behind (replicate.ErrTooSlow), and returns that
// reason.
//
// Several followers may replicate concurrently, and a follower that is a store may have followers of its own,
// which wait for its first sync. Writers never wait for a follower. A View on a follower in the same process can delay
// replication, but does not end it.
func (s *Store) Replicate(ctx context.Context, f replicate.Follower, o replicate.Options) error {
	if err := runner.Check(ctx, s.eng); err != nil {
		return err
	}

	if o.Timeout < 0 {
		return fmt.Errorf("%w: replicate.Options.Timeout is negative", ErrOptions)
	}
	if err := s.eng.AwaitSynced(ctx); err != nil {
		return err
	}
	return bridge.Feed(s).Replicate(ctx, f, o)
}

// Follower returns the receiving end of replication for a store created with Options.Follower. It accepts one
// stream at a time: a new stream supersedes the current one. Each transaction of the primary is applied atomically.
// A persistent store logs the transactions at the primary's positions, and Append returns when they are as durable
// as Options.Sync requires.
func (s *Store) Follower() replicate.Follower { return bridge.Replication(s).Sink.Follower() }

// Promote turns a follower into a primary that accepts writes. The store keeps its data and its position (the
// number of its last transaction). It takes a new history ID, the equivalent of Redis's replication ID, and
// announces that to its own followers.
//
// A persistent store takes a snapshot first and waits for it. If that fails, the store remains a follower and
// Promote may be called again. A store that is in memory only, or that follows a Redis server, needs no snapshot,
// and Promote is O(1).
//
// Promote waits for transactions that may write, but not for Views. The store loses any records that a View has kept
// it from applying. If ctx is done first, the store remains a follower and its stream continues.
//
// Promote returns replicate.ErrNotFollower if the store is not a follower, and ErrPartialReplica if it replicates
// only a subset of its primary's keys.
//
// Redis: REPLICAOF NO ONE
func (s *Store) Promote(ctx context.Context) error {
	if err := runner.Check(ctx, s.eng); err != nil {
		return err
	}
	return bridge.Replication(s).Sink.Promote(ctx)
}

// ReplicationStatus describes the state of replication through [Store.Replicate].
type ReplicationStatus struct {
	Follower bool // whether the store is a follower
	// History is the ID of the sequence of transactions that the followers' positions refer to.
	History string
	// Followers is the number of followers that are receiving changes or a snapshot.
	Followers int
	// Backlog is the size in bytes of the records retained in memory for followers. First is the position of the
	// oldest of these records, or 0 if there are none.
	Backlog int64
	First   int64
}

// ReplicationStatus returns the state of replication. O(1).
//
// Redis: INFO replication
func (s *Store) ReplicationStatus() ReplicationStatus {
	status := bridge.Feed(s).Status()
	return ReplicationStatus{s.eng.Replica(), status.History, status.Followers, status.Backlog, status.First}
}
