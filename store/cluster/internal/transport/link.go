package transport

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
)

// minDialTimeout leaves time for a lane's handshake when the election timeout is very short.
const minDialTimeout = 500 * time.Millisecond

var errSeveralNodes = asynclog.Errorf("the address leads to several nodes: use each node's own address")

// A link is the set of lanes to one address. If one lane fails, all are replaced, so they lead to the same node.
type link struct {
	node  uint64
	lanes []*sender
	done  chan struct{} // closed when the lanes are
}

// runLink connects to p and serves the link until it fails or ctx is done. It always returns an error.
func (t *Transport) runLink(ctx context.Context, p *peer) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	l := &link{done: make(chan struct{})}
	var readers sync.WaitGroup
	defer func() {
		for _, s := range l.lanes {
			s.close()
		}
		readers.Wait()
		close(l.done)
	}()
	ended := make(chan struct{}, Lanes)
	for lane := range Lane(Lanes) {
		if err := t.dialLane(ctx, p.addr, l, lane); err != nil {
			return err
		}
		s := l.lanes[lane]
		readers.Go(func() {
			err := contain(t.config.Log, func() error { return s.answerKeepalives(t.config.Timeout) })
			ended <- struct{}{}
			if !t.isClosed() || len(ended) == Lanes { // during Close, another lane may still be flushing
				fail(err)
			}
		})
	}
	if !t.setLink(p, l) {
		return net.ErrClosed
	}
	<-ctx.Done()
	return fmt.Errorf("lost the connection to %s: %w", p.addr, context.Cause(ctx))
}

// dialLane connects the next lane of l.
func (t *Transport) dialLane(ctx context.Context, addr string, l *link, lane Lane) error {
	ctx, cancel := context.WithTimeout(ctx, max(3*t.config.Timeout, minDialTimeout))
	defer cancel()
	c, node, err := t.dial(ctx, addr, kindLane, uint8(lane))
	if err != nil {
		return err
	}
	l.lanes = append(l.lanes, newSender(c, t.config.Log))
	switch {
	case node == 0:
		return errNotPeer
	case l.node != 0 && l.node != node:
		return errSeveralNodes
	}
	l.node = node
	return nil
}

// dial returns an authenticated connection to addr and the ID of the node there.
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
