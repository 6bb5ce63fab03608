package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
)

// minDialTimeout leaves time for a lane's handshake when the election timeout is very short.
const minDialTimeout = 500 * time.Millisecond

var errSeveralNodes = asynclog.Errorf("the address leads to several nodes: use each node's own address")

// A link is the set of lanes to one address, which all lead to the same node. If Control or Bulk fails, all lanes are
// replaced. Messages is replaced alone, so that its congestion does not interrupt replication.
type link struct {
	node  uint64
	lanes [Lanes]*sender // guarded by Transport.mu
	done  chan struct{}  // closed when the lanes are
}

// runLink connects to peer and serves the link until it fails or ctx is done. It always returns an error.
func (t *Transport) runLink(ctx context.Context, peer *peer) error {
	ctx, fail := context.WithCancelCause(ctx)
	link := &link{done: make(chan struct{})}
	var readers sync.WaitGroup
	defer func() {
		fail(nil)
		readers.Wait()
		close(link.done)
	}()

	ended := make(chan struct{}, Lanes)
	for lane := range Lane(Lanes) {
		s, err := t.dialLane(ctx, peer.addr, link, lane)
		if err != nil {
			return err
		}
		readers.Go(func() {
			err := t.serveLane(ctx, s)
			if lane == Messages {
				err = contain(t.config.Log, func() error { return t.maintainMessages(ctx, peer.addr, link) })
			}
			ended <- struct{}{}
			if !t.isClosed() || len(ended) == Lanes { // during Close, another lane may still be flushing
				fail(err)
			}
		})
	}

	if !t.setLink(peer, link) {
		return net.ErrClosed
	}
	<-ctx.Done()
	return fmt.Errorf("lost the connection to %s: %w", peer.addr, context.Cause(ctx))
}

// serveLane keeps s alive until it fails or ctx is done, and then closes it. It always returns an error.
func (t *Transport) serveLane(ctx context.Context, s *sender) error {
	defer s.close()
	defer context.AfterFunc(ctx, func() { abort(s.conn) })()
	return contain(t.config.Log, func() error { return s.answerKeepalives(t.config.Timeout) })
}

// maintainMessages reconnects the failed Messages lane of l as often as necessary. It returns when the link must end.
func (t *Transport) maintainMessages(ctx context.Context, addr string, l *link) error {
	for !t.isClosed() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(t.config.Timeout / 2):
		}
		switch s, err := t.dialLane(ctx, addr, l, Messages); {
		case err == nil:
			_ = t.serveLane(ctx, s)
		case errors.Is(err, errSeveralNodes):
			return err
		}
	}
	return net.ErrClosed
}

// dialLane connects a lane of l. The first lane, Control, determines the link's node.
func (t *Transport) dialLane(ctx context.Context, addr string, l *link, lane Lane) (*sender, error) {
	ctx, cancel := context.WithTimeout(ctx, max(3*t.config.Timeout, minDialTimeout))
	defer cancel()
	c, node, err := t.dial(ctx, addr, kindLane, uint8(lane))
	if err != nil {
		return nil, err
	}
	if lane == Control {
		l.node = node
	}
	s := newSender(c, t.config.Log)
	if err := t.setLane(l, lane, s, node); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// setLane makes s, which is connected to node, a lane of l.
func (t *Transport) setLane(l *link, lane Lane, s *sender, node uint64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.closed:
		return net.ErrClosed
	case node == 0:
		return errNotPeer
	case node != l.node:
		return errSeveralNodes
	}
	l.lanes[lane] = s
	return nil
}

// dial returns an authenticated connection to addr, and the ID of the node there.
func (t *Transport) dial(ctx context.Context, addr string, kind, channel uint8) (net.Conn, uint64, error) {
	c, err := t.config.Dial(ctx, "tcp", addr)
	if err != nil {
		return nil, 0, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	h := handshake{config: &t.config, conn: c}
	node, err := h.dial(addr, hello{kind, channel, t.config.Timeout, t.config.Node})
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		_ = c.Close()
		return nil, 0, fmt.Errorf("handshake with %s: %w", addr, err)
	}
	return h.conn, node, nil
}
