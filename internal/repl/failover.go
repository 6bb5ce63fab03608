package repl

import (
	"context"
	"errors"
	"slices"

	"github.com/residedb/reside/internal/engine"
)

// FailoverState is the progress of a primary's failover to a replica.
type FailoverState uint8

// Values of FailoverState.
const (
	NoFailover FailoverState = iota
	WaitingForSync
	InProgress
)

// String returns the state as INFO replication shows it.
func (s FailoverState) String() string {
	return [...]string{"no-failover", "waiting-for-sync", "failover-in-progress"}[s]
}

// SetFailover sets the failover state. New replicas are refused during a failover.
func (n *Node) SetFailover(s FailoverState) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.failover = s
}

var errMoved = errors.New("repl: cannot fail over yet: new writes arrived after the target replica had caught up")

// StepDown waits until the replica at address, or any replica if address is "", has acknowledged the whole stream.
// It then atomically makes the store a replica of that server, and returns a link that lasts until linkCtx is done.
// The caller must have paused writes.
func (n *Node) StepDown(ctx, linkCtx context.Context, address string) (link *Link, err error) {
	successor := func() int {
		return slices.IndexFunc(n.replicas, func(p *Replica) bool {
			return p.ackOffset == n.log.end && p.Port != 0 && (address == "" || p.Address == address)
		})
	}

	for {
		// The wait holds no lock of the store, so that reads continue.
		if err = n.await(ctx, func() bool { return successor() >= 0 }); err != nil {
			return nil, err
		}

		// Writes that were admitted before the pause may still commit. The replica is therefore checked
		// again with the store locked, or it could be promoted without the last writes.
		err = n.runExclusive(ctx, func(tx *engine.Tx) error {
			n.mu.Lock()
			defer n.mu.Unlock()
			i := successor()
			if i < 0 {
				return errMoved
			}
			link = n.follow(linkCtx, tx, n.replicas[i].Address, Part{})
			return nil
		})
		if err != errMoved {
			return link, err
		}
	}
}
