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
func (r *Node) SetFailover(s FailoverState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failover = s
}

var errMoved = errors.New("relay: the stream has gone on")

// StepDown waits until the replica at an address, any one for "", has all of the stream, and makes the store its
// replica at that moment, by a link that ends with life. Writers are held back by the caller.
func (r *Node) StepDown(ctx, life context.Context, address string) (l *Link, err error) {
	successor := func() int {
		return slices.IndexFunc(r.replicas, func(p *Replica) bool {
			return p.ackOffset == r.log.end && p.Port != 0 && (address == "" || p.Address == address)
		})
	}
	for err = errMoved; err == errMoved; {
		if err = r.await(ctx, func() bool { return successor() >= 0 }); err != nil {
			return nil, err
		}
		err = r.runExclusive(ctx, func(tx *engine.Tx) error {
			r.mu.Lock()
			defer r.mu.Unlock()
			i := successor()
			if i < 0 {
				return errMoved
			}
			l = r.follow(life, tx, r.replicas[i].Address, Part{})
			return nil
		})
	}
	return l, err
}
