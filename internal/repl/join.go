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
func (n *Node) Join(q Request, to Conn) (*Replica, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if q.Name == n.name {
		return nil, errItself
	}
	if err := n.checkGuard(q); err != nil {
		return nil, err
	}
	if err := n.refusal(); err != nil {
		return nil, err
	}
	p := &Replica{Request: q, node: n, conn: to, wake: make(chan struct{}, 1), lastSeen: time.Now()}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	context.AfterFunc(p.ctx, to.Cut)
	n.replicas = append(n.replicas, p)
	if n.canResume(p) {
		n.counts.Partial++
		p.attach(q.Offset, Online)
		p.ancestry = n.ancestry()
	} else {
		if n.counts.Full++; len(q.ID) > 1 {
			n.counts.Missed++
		}
		n.joinTransfer(p)
	}
	p.log(slog.LevelInfo, "replica joined", "full_sync", p.state != Online)
	n.scheduleTick()
	return p, nil
}

// refusal is why no replica is served now. mu is held.
func (n *Node) refusal() error {
	switch {
	case n.closed:
		return engine.ErrClosed
	case n.failover != NoFailover:
		return errFailover
	case n.eng.Partial():
		return errPart
	case n.eng.Replica() && (n.link == nil || n.link.state.Phase != Following || n.ids.Strayed):
		return errNoLink
	}
	return nil
}

// canResume reports whether the backlog has all that a replica lacks. mu is held.
func (n *Node) canResume(p *Replica) bool {
	f, known := n.ids.find(p.ID, n.log.end)
	bars := func(b barrier) bool { return p.version() < b.version && p.Offset < b.offset }
	return n.on && known && p.Offset <= f.End && n.log.has(p.Offset) && !p.RDBOnly && !slices.ContainsFunc(n.barriers, bars)
}
