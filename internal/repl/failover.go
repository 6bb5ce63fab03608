package repl

import (
	"context"
	"errors"
	"slices"

	"github.com/residedb/reside/internal/engine"
)

// FailoverState is how far a primary is in handing its role to a replica.
type FailoverState uint8

// The states.
const (
	NoFailover FailoverState = iota
	WaitingForSync
	InProgress
)

// String is the state as INFO says it.
func (s FailoverState) String() string {
	return [...]string{"no-failover", "waiting-for-sync", "failover-in-progress"}[s]
}

// SetFailover says how far that is. Meanwhile no replica joins.
func (n *Node) SetFailover(s FailoverState) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.failover = s
}

var errMoved = errors.New("relay: the stream has gone on")

// StepDown waits until the replica at an address, any one for "", has all of the stream, and makes the store its
// replica at that moment, by a link that ends with life. Writers are held back by the caller.
func (n *Node) StepDown(ctx, life context.Context, address string) (l *Link, err error) {
	successor := func() int {
		return slices.IndexFunc(n.replicas, func(p *Replica) bool {
			return p.ackOffset == n.log.end && p.Port != 0 && (address == "" || p.Address == address)
		})
	}
	for err = errMoved; err == errMoved; {
		if err = n.await(ctx, func() bool { return successor() >= 0 }); err != nil {
			return nil, err
		}
		err = n.runExclusive(ctx, func(tx *engine.Tx) error {
			n.mu.Lock()
			defer n.mu.Unlock()
			i := successor()
			if i < 0 {
				return errMoved
			}
			l = n.follow(life, tx, n.replicas[i].Address, Part{})
			return nil
		})
	}
	return l, err
}
