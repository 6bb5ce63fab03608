package repl

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/engine"
)

// Peer holds the information that a replica has announced about itself.
type Peer struct {
	Host    string
	Port    int
	Address string           // host:port
	Version redisver.Version // 0 if not announced
	Name    string           // name of its Node, if it is a Reside store
	Modules bool             // it has announced the JSON and Bloom types

	EndMark bool // it supports diskless sync (capa eof)
	NewID   bool // it accepts a new replication ID in +CONTINUE (capa psync2)
	RDBOnly bool // it wants only the RDB file, and no stream
	NoKeys  bool // it wants only the function libraries

	Guarded bool   // it accepts an Ancestry in the reply to PSYNC
	Claim   *Write // see Link.Claim; nil for none
}

// A Request is a replica's SYNC or PSYNC request.
type Request struct {
	Peer
	ID     string // its replication ID; "?" for none, "" for SYNC
	Offset int64  // its replication offset
}

// Conn is the connection to a replica.
type Conn interface {
	// Write blocks until the operating system has accepted all bytes.
	Write([]byte) (int, error)
	// Cut closes the connection and interrupts a blocked Write.
	Cut()
	// Limit returns the replica's output buffer limits in bytes. Pending output must never exceed hard, and must
	// not exceed soft for longer than within. Zero means no limit.
	Limit() (hard, soft int64, within time.Duration)
}

// RefusalCode is the error code of every refused sync request. After any other code Redis would retry with SYNC.
const RefusalCode = "NOMASTERLINK"

// Reasons for refusing a sync request.
var (
	errNoLink   = asynclog.Errorf("Can't SYNC while not connected with my master")
	errFailover = asynclog.Errorf("Can't SYNC while failing over")
	errItself   = asynclog.Errorf("Can't SYNC with myself")
	errPart     = asynclog.Errorf("Can't SYNC from a replica that has only a part of the keys")
)

// Join registers a replica for a partial resync or a full sync, or returns the reason for refusing it. On success
// the caller must call Serve.
func (n *Node) Join(req Request, to Conn) (*Replica, error) {
	// The lock is held from canResume to attach, so that the backlog cannot drop the replica's offset in between.
	n.mu.Lock()
	defer n.mu.Unlock()
	if req.Name == n.name {
		return nil, errItself
	}

	// The guard precedes both kinds of sync, because a full sync would overwrite the only copy of the lost writes.
	if err := n.checkGuard(req); err != nil {
		return nil, err
	}
	if err := n.refusal(); err != nil {
		return nil, err
	}

	p := &Replica{Request: req, node: n, conn: to, wake: make(chan struct{}, 1), lastSeen: time.Now()}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())

	// Replicas are dropped under n.mu, possibly during a commit. The connection is cut in another goroutine, which
	// also ends a blocked write.
	context.AfterFunc(p.ctx, to.Cut)
	n.replicas = append(n.replicas, p)

	if n.canResume(p) {
		n.counts.Partial++
		p.attach(req.Offset, Online)
		p.ancestry = n.ancestry()
	} else {
		n.counts.Full++
		if len(req.ID) > 1 {
			n.counts.Missed++
		}
		n.joinTransfer(p)
	}

	p.log(slog.LevelInfo, "replica joined", "full_sync", p.state != Online)
	n.scheduleTick()
	return p, nil
}

// refusal returns the reason why the node cannot serve replicas now, or nil if it can. n.mu must be held.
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

// canResume reports whether a partial resync is possible: the backlog has all data that p lacks, in commands that p
// supports. n.mu must be held.
func (n *Node) canResume(p *Replica) bool {
	// Past f.End, the same offsets stand for different commands in the replica's history and in this one.
	f, known := n.ids.find(p.ID, n.log.end)
	sharesHistory := known && p.Offset <= f.End
	if !n.on || p.RDBOnly || !sharesHistory || !n.log.has(p.Offset) {
		return false
	}

	// A replica that was dropped because of a command must not reconnect and read that command from the backlog.
	if !p.hasModules() && p.Offset < n.moduleBarrier {
		return false
	}
	if p.Name == "" && p.Offset < n.depthBarrier {
		return false
	}
	bars := func(b barrier) bool { return p.version() < b.version && p.Offset < b.offset }
	return !slices.ContainsFunc(n.barriers, bars)
}
