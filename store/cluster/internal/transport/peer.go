package transport

import (
	"context"
	"slices"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
)

// A Probe is the state of the connection to an address. Node and Err are both zero until the first attempt ends.
type Probe struct {
	Addr string
	Node uint64 // ID of the node at Addr while the lanes are connected, and otherwise 0
	Err  error  // why the lanes are not connected
}

// A peer is an address to which the transport stays connected.
type peer struct {
	addr   string
	cancel context.CancelFunc
	redial chan struct{} // ends the wait between two attempts

	// Guarded by Transport.mu.
	link *link
	err  error
}

// SetAddrs makes the transport keep the lanes connected to exactly the given addresses. It does not block.
func (t *Transport) SetAddrs(addrs []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return
	}
	for addr, p := range t.peers {
		if !slices.Contains(addrs, addr) {
			delete(t.peers, addr)
			t.unlink(p)
			p.cancel()
		}
	}
	for _, addr := range addrs {
		if t.peers[addr] == nil {
			ctx, cancel := context.WithCancel(t.ctx)
			p := &peer{addr: addr, cancel: cancel, redial: make(chan struct{}, 1)}
			t.peers[addr] = p
			t.running.Go(func() { t.maintain(ctx, p) })
		}
	}
}

// Probe returns the state of the connection to an address that was passed to SetAddrs.
func (t *Transport) Probe(addr string) Probe {
	t.mu.RLock()
	defer t.mu.RUnlock()
	switch p := t.peers[addr]; {
	case p == nil:
		return Probe{Addr: addr}
	case p.link == nil:
		return Probe{Addr: addr, Err: p.err}
	default:
		return Probe{Addr: addr, Node: p.link.node}
	}
}

// maintain keeps peer connected until ctx is done.
func (t *Transport) maintain(ctx context.Context, peer *peer) {
	var backoff time.Duration
	var logged string // the cause that was logged last
	for {
		err := contain(t.config.Log, func() error { return t.runLink(ctx, peer) })
		t.mu.Lock()
		if peer.link != nil {
			backoff = 0
			logged = ""
		}
		t.unlink(peer)
		peer.err = err
		t.mu.Unlock()
		if ctx.Err() != nil || t.isClosed() {
			return
		}

		if cause := asynclog.Cause(err); cause != logged {
			logged = cause
			t.config.Log.Emit("peer unreachable", asynclog.WarnIf(isMisconfigured(err)), "peer is unreachable",
				"addr", peer.addr, "error", err)
		}

		backoff = min(max(2*backoff, t.config.Timeout/10), t.config.Timeout/2)
		select {
		case <-ctx.Done():
			return
		case <-peer.redial:
		case <-time.After(backoff):
		}
	}
}

// setLink records that p is connected, and routes frames to l unless its node already has a route. It reports false
// if the link is no longer wanted.
func (t *Transport) setLink(p *peer, l *link) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || t.peers[p.addr] != p {
		return false
	}
	p.link = l
	if t.routes[l.node] == nil {
		t.routes[l.node] = l
	}
	return true
}

// unlink records that p is not connected, and switches to another address of the same node if there is one. The
// caller must hold t.mu.
func (t *Transport) unlink(p *peer) {
	l := p.link
	p.link = nil
	if l == nil || t.routes[l.node] != l {
		return
	}
	delete(t.routes, l.node)
	for _, other := range t.peers {
		if other.link != nil && other.link.node == l.node {
			t.routes[l.node] = other.link
		}
	}
}

// redialFor dials all unconnected addresses at once if there is no route to the node, since any may lead to it.
func (t *Transport) redialFor(node uint64) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if t.routes[node] != nil {
		return
	}
	for _, p := range t.peers {
		if p.link == nil {
			select {
			case p.redial <- struct{}{}:
			default:
			}
		}
	}
}
