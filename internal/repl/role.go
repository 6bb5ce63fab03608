package repl

import (
	"context"
	"errors"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/replicate"
)

// Follow makes the store a replica of a part of the server at an address, instead of whom it has followed, until
// ctx ends. The caller works the link. The transaction holds the whole store.
func (r *Node) Follow(ctx context.Context, tx *engine.Tx, address string, part Part) *Link {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.follow(ctx, tx, address, part)
}

// FollowAs is Follow for a link that no command asked for.
func (r *Node) FollowAs(ctx context.Context, tx *engine.Tx, address string, part Part, origin Origin) *Link {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.followAs(ctx, tx, address, part, origin)
}

func (r *Node) follow(ctx context.Context, tx *engine.Tx, address string, part Part) *Link {
	return r.followAs(ctx, tx, address, part, Commanded)
}

func (r *Node) followAs(ctx context.Context, tx *engine.Tx, address string, part Part, origin Origin) *Link {
	l := &Link{node: r, Address: address, Part: part, state: LinkState{Address: address}, detached: !r.eng.Replica() || r.Sink == nil}
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	if r.link != nil {
		l.detached = r.link.detached
		r.link.end(replicate.ErrSuperseded)
	}
	r.dropAll(errRenamed)
	if end := r.ids.retract(r.log.end); end != r.log.end {
		r.log = backlog{first: end, end: end}
	}
	tx.Demote()
	r.inheritClaim(l, origin)
	r.link, r.upstream = l, nil
	r.ids.Strayed = r.ids.Strayed || !part.equal(r.ids.Part)
	if !r.eng.Partial() {
		r.eng.SetKeyFilter(part.filter())
	}
	r.markIDsChanged()
	r.releaseGuard()
	return l
}

// Promote makes the store a primary, or confirms one that is. If the caller has a transaction, that holds the whole
// store. (REPLICAOF NO ONE)
func (r *Node) Promote(ctx context.Context, tx *engine.Tx) error {
	r.mu.Lock()
	atOnce := r.Sink == nil || r.link != nil && r.link.detached
	r.mu.Unlock()
	switch {
	case r.eng.Partial():
		return engine.ErrPartialReplica
	case !r.eng.Replica():
		r.Confirm()
	case atOnce && tx != nil:
		tx.Promote()
	case atOnce:
		return r.runExclusive(ctx, func(tx *engine.Tx) error { return r.Promote(ctx, tx) })
	case tx != nil:
		return errInTx
	default:
		return r.Sink.Promote(ctx)
	}
	return nil
}

var errInTx = errors.New("a follower of another store cannot be promoted inside a transaction")

// Promoted is engine.Relay's.
func (r *Node) Promoted(*engine.Tx) {
	r.mu.Lock()
	defer r.mu.Unlock()
	linked := r.link != nil
	r.unlink(replicate.ErrNotFollower)
	r.dropAll(errRenamed)
	r.ids.branch(r.log.end)
	r.ids.Source, r.upstream = "", nil
	r.writer.ResetDB()
	if r.confirm(); linked {
		r.persistConfirmation()
	}
	r.aloneSince = time.Time{}
	r.scheduleTick()
}

// unlink ends the link, if there is one, and forgets it. mu is held.
func (r *Node) unlink(why error) {
	if r.link != nil {
		r.link.end(why)
		r.link = nil
		r.updateAccess()
	}
}

// Replaced is engine.Relay's.
func (r *Node) Replaced(tx *engine.Tx) {
	r.mu.Lock()
	l, on := r.link, r.on
	switch {
	case !r.eng.Replica():
		if on {
			r.resetHistory(errReplaced)
			r.last = mark{r.log.end, tx.Position()}
		}
		r.mu.Unlock()
	case l != nil && l.pending != nil:
		at := *l.pending
		r.dropAll(errReplaced)
		r.mu.Unlock()
		ids := replIDs{ID: at.ID, Part: l.Part, Wrote: at.Wrote, Signature: newSignature(), Floor: at.Offset, Confirmed: true}
		r.startStream(tx, ids, at.Offset, at.db)
		l.Update(func(*LinkState) { l.joined(at.Ancestry) })
	default: // by another store, which it follows now
		r.unlink(replicate.ErrSuperseded)
		r.dropAll(errReplaced)
		r.mu.Unlock()
		if on || l != nil {
			r.stopStream(tx)
		}
	}
}
