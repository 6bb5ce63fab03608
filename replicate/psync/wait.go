package psync

import (
	"context"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
)

// Wait waits until at least n replicas have acknowledged every write that the store has committed so far, and returns
// how many have. Live copies and followers of package replicate count; partial copies do not.
//
// If ctx ends first, Wait returns the count at that moment and the error of ctx. The writes are not undone. It returns
// [store.ErrReplica] if the store is a replica or is demoted meanwhile, and [store.ErrClosed] if it is closed.
//
// Redis: WAIT
func Wait(ctx context.Context, s *store.Store, n int) (int, error) {
	count, err := bridge.Replication(s).AwaitAcks(ctx, bridge.Engine(s).Acks(), int64(n))
	return int(count), err
}

// WaitDurable is like [Wait], but counts only replicas that have synced the writes to their append-only log. A replica
// needs a log for that, and must be a store, Valkey, or Redis 7.2 or later.
//
// Redis: WAITAOF 0 n
func WaitDurable(ctx context.Context, s *store.Store, n int) (int, error) {
	r := bridge.Replication(s)
	count, err := r.AwaitAcks(ctx, &r.Synced, int64(n))
	return int(count), err
}
