//go:build linux

package cluster

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/wire/bufconn"
)

// Blocked lists the addresses to which and from which no traffic passes.
type Blocked struct{ To, From []string }

// Partition replaces the blocked addresses. It affects only the connections that this node dials, so the test must
// call it on both sides of a partition.
func (c *child) Partition(b Blocked, _ *none) error {
	c.network.blocked.Store(&b)
	return nil
}

// A network dials connections that can be partitioned. As with TCP over a link that drops all packets, neither side
// gets an error, and the pending data arrives when the partition ends.
type network struct{ blocked atomic.Pointer[Blocked] }

func (n *network) dial(ctx context.Context, protocol, addr string) (net.Conn, error) {
	to := func(b *Blocked) bool { return slices.Contains(b.To, addr) }
	from := func(b *Blocked) bool { return slices.Contains(b.From, addr) }
	n.waitWhile(func(b *Blocked) bool { return (to(b) || from(b)) && ctx.Err() == nil })
	conn, err := new(net.Dialer).DialContext(ctx, protocol, addr)
	if err != nil {
		return nil, err
	}
	client, proxy := bufconn.New(bufconn.Options{Window: 1 << 20, Client: conn.LocalAddr(), Server: conn.RemoteAddr()})
	go n.forward(conn, proxy, to)
	go n.forward(proxy, conn, from)
	return client, nil
}

// forward copies src to dst and then closes dst. It does neither while blocked returns true.
func (n *network) forward(dst, src net.Conn, blocked func(*Blocked) bool) {
	defer func() { _ = dst.Close() }()
	for buf := make([]byte, 16<<10); ; {
		size, readErr := src.Read(buf)
		n.waitWhile(blocked)
		if _, err := dst.Write(buf[:size]); err != nil || readErr != nil {
			return
		}
	}
}

func (n *network) waitWhile(blocked func(*Blocked) bool) {
	for b := n.blocked.Load(); b != nil && blocked(b); b = n.blocked.Load() {
		time.Sleep(5 * time.Millisecond)
	}
}
