package repl

import (
	"context"
	"errors"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/replicate"
)

// Follow makes the store a replica of the server at address, limited to the keys in part, and ends any previous
// link. It returns a Link that the caller must run, and that lasts until ctx is done. tx must lock the whole store.
func (n *Node) Follow(ctx context.Context, tx *engine.Tx, address string, part Part) *Link {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.follow(ctx, tx, address, part)
}

// FollowAs makes the store a replica of the server at address, as Follow does. It is for links that no command
// requested; origin says why the store follows the server.
func (n *Node) FollowAs(ctx context.Context, tx *engine.Tx, address string, part Part, origin Origin) *Link {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.followAs(ctx, tx, address, part, origin)
}

func (n *Node) follow(ctx context.Context, tx *engine.Tx, address string, part Part) *Link {
	return n.followAs(ctx, tx, address, part, Commanded)
}

func (n *Node) followAs(ctx context.Context, tx *engine.Tx, address string, part Part, origin Origin) *Link {
	l := &Link{node: n, Address: address, Part: part, state: LinkState{Address: address}, detached: !n.eng.Replica() || n.Sink == nil}
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	if n.link != nil {
		l.detached = n.link.detached
		n.link.end(replicate.ErrSuperseded)
	}
	n.dropAll(errRenamed)
	if end := n.ids.retract(n.log.end); end != n.log.end {
		n.log = backlog{first: end, end: end}
	}
	tx.Demote()
	n.inheritClaim(l, origin)
	n.link = l
	n.upstream = nil
	n.ids.Strayed = n.ids.Strayed || !part.equal(n.ids.Part)
	if !n.eng.Partial() {
		n.eng.SetKeyFilter(part.filter())
	}
	n.markIDsChanged()
	n.releaseGuard()
	return l
}

// Promote implements REPLICAOF NO ONE. It makes a replica a primary, and calls Confirm on a store that is already a
// primary. tx is nil or locks the whole store.
func (n *Node) Promote(ctx context.Context, tx *engine.Tx) error {
	n.mu.Lock()
	atOnce := n.Sink == nil || n.link != nil && n.link.detached
	n.mu.Unlock()
	switch {
	case n.eng.Partial():
		return engine.ErrPartialReplica
	case !n.eng.Replica():
		n.Confirm()
	case atOnce && tx != nil:
		tx.Promote()
	case atOnce:
		return n.runExclusive(ctx, func(tx *engine.Tx) error { return n.Promote(ctx, tx) })
	case tx != nil:
		return errInTx
	default:
		return n.Sink.Promote(ctx)
	}
	return nil
}

var errInTx = errors.New("cannot promote the store inside a transaction while it follows a primary through Store.Replicate; promote it outside the transaction")

// Promoted implements engine.Propagator. It ends the link to the primary, generates a new replication ID, and
// disconnects the replicas so that they learn it.
func (n *Node) Promoted(*engine.Tx) {
	n.mu.Lock()
	defer n.mu.Unlock()
	linked := n.link != nil
	n.unlink(replicate.ErrNotFollower)
	n.dropAll(errRenamed)
	n.ids.branch(n.log.end)
	n.ids.Source = ""
	n.upstream = nil
	n.writer.ResetDB()
	n.confirm()
	if linked {
		n.persistConfirmation()
	}
	n.aloneSince = time.Time{}
	n.scheduleTick()
}

// unlink ends and removes the link to the primary, if there is one. n.mu must be held.
func (n *Node) unlink(why error) {
	if n.link != nil {
		n.link.end(why)
		n.link = nil
		n.updateAccess()
	}
}

// Replaced implements engine.Propagator. It is called after all of the store's data has been replaced, and
// disconnects the replicas. On a primary, an active replication stream continues under a new ID. After a full sync,
// the stream restarts at the primary's ID and offset. If the data came from a store through package replicate, the
// stream and any PSYNC link end.
func (n *Node) Replaced(tx *engine.Tx) {
	n.mu.Lock()
	l := n.link
	on := n.on
	switch {
	case !n.eng.Replica():
		if on {
			n.resetHistory(errReplaced)
			n.last = mark{n.log.end, tx.Position()}
		}
		n.mu.Unlock()
	case l != nil && l.pending != nil:
		at := *l.pending
		n.dropAll(errReplaced)
		n.mu.Unlock()
		ids := replIDs{ID: at.ID, Part: l.Part, Wrote: at.Wrote, Signature: newSignature(), Floor: at.Offset, Confirmed: true}
		n.startStream(tx, ids, at.Offset, at.db)
		l.Update(func(*LinkState) { l.joined(at.Ancestry) })
	default: // replaced by another store, which it follows now
		n.unlink(replicate.ErrSuperseded)
		n.dropAll(errReplaced)
		n.mu.Unlock()
		if on || l != nil {
			n.stopStream(tx)
		}
	}
}
