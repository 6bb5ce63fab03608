package repl

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl/propagate"
)

// Peer is what a replica has said of itself.
type Peer struct {
	Host    string
	Port    int
	Address string            // both together
	Version propagate.Version // 0 if it has not told
	Name    string            // of its relay, if it has one

	EndMark bool // it takes a content of unknown length
	NewID   bool // it takes a new id when it goes on
	RDBOnly bool // it wants no stream
	NoKeys  bool // it wants functions alone

	Guarded bool   // it accepts an Ancestry in the reply to PSYNC
	Claim   *Write // see Link.Claim; nil for none
}

// Request is what a replica asks for.
type Request struct {
	Peer
	ID     string // of the history that it has; "?" for none, "" for SYNC
	Offset int64  // up to which it has that
}

// Conn is the connection to a replica.
type Conn interface {
	// Write returns when the system has taken all.
	Write([]byte) (int, error)
	// Cut ends the connection, and a Write that waits.
	Cut()
	// Limit is how many bytes may wait for the replica: at all, and for longer than a time. 0 is any number.
	Limit() (hard, soft int64, within time.Duration)
}

// RefusalCode is the code of every error with which a replica is refused. After any other one Redis asks again,
// by SYNC.
const RefusalCode = "NOMASTERLINK"

// Why a replica is refused.
var (
	errNoLink   = asynclog.Errorf("Can't SYNC while not connected with my master")
	errFailover = asynclog.Errorf("Can't SYNC while failing over")
	errItself   = asynclog.Errorf("Can't SYNC with myself")
	errPart     = asynclog.Errorf("Can't SYNC from a replica that has only a part of the keys")
)

// Join counts a replica in, which the caller serves then, or says why it is refused.
func (r *Node) Join(q Request, to Conn) (*Replica, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q.Name == r.name {
		return nil, errItself
	}
	if err := r.checkGuard(q); err != nil {
		return nil, err
	}
	if err := r.refusal(); err != nil {
		return nil, err
	}
	p := &Replica{Request: q, node: r, conn: to, wake: make(chan struct{}, 1), lastSeen: time.Now()}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	context.AfterFunc(p.ctx, to.Cut)
	r.replicas = append(r.replicas, p)
	if r.canResume(p) {
		r.counts.Partial++
		p.attach(q.Offset, Online)
		p.ancestry = r.ancestry()
	} else {
		if r.counts.Full++; len(q.ID) > 1 {
			r.counts.Missed++
		}
		r.joinTransfer(p)
	}
	p.log(slog.LevelInfo, "replica joined", "full_sync", p.state != Online)
	r.scheduleTick()
	return p, nil
}

// refusal is why no replica is served now. mu is held.
func (r *Node) refusal() error {
	switch {
	case r.closed:
		return engine.ErrClosed
	case r.failover != NoFailover:
		return errFailover
	case r.eng.Partial():
		return errPart
	case r.eng.Replica() && (r.link == nil || r.link.state.Phase != Following || r.ids.Strayed):
		return errNoLink
	}
	return nil
}

// canResume reports whether the backlog has all that a replica lacks. mu is held.
func (r *Node) canResume(p *Replica) bool {
	f, known := r.ids.find(p.ID, r.log.end)
	bars := func(b barrier) bool { return p.version() < b.version && p.Offset < b.offset }
	return r.on && known && p.Offset <= f.End && r.log.has(p.Offset) && !p.RDBOnly && !slices.ContainsFunc(r.barriers, bars)
}
