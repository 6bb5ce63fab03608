package testcluster

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
)

// Isolate silently drops all traffic between a node and its peers, until Heal is called or the node is opened again.
func (c *Cluster) Isolate(i int) { c.listeners[i].isolated.Store(true) }

// Heal ends the isolation of all nodes. It closes the connections that have lost data.
func (c *Cluster) Heal() {
	for _, l := range c.listeners {
		l.isolated.Store(false)
	}
	for _, l := range c.listeners {
		l.closeBroken()
	}
}

// dialer returns the Dial option of the node that accepts connections on from.
func (c *Cluster) dialer(from *listener) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if to := c.listenerAt(addr); err == nil && to != nil && to != from {
			conn = &peerConn{Conn: conn, from: from, to: to}
		}
		return from.track(conn, err)
	}
}

// listenerAt returns the listener with the given address, or nil.
func (c *Cluster) listenerAt(addr string) *listener {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.listeners, func(l *listener) bool { return l != nil && l.Addr().String() == addr }); i >= 0 {
		return c.listeners[i]
	}
	return nil
}

// A peerConn is the dialing end of a connection between two nodes. It drops the data of both directions if either node
// is isolated.
type peerConn struct {
	net.Conn
	from, to *listener
	broken   bool // data has been dropped; guarded by from.mu
}

// NetConn lets the node's store check whether the peer has closed the socket, as it does outside tests.
func (c *peerConn) NetConn() net.Conn { return c.Conn }

func (c *peerConn) drops() bool {
	c.from.mu.Lock()
	defer c.from.mu.Unlock()
	c.broken = c.broken || c.from.isolated.Load() || c.to.isolated.Load()
	return c.broken
}

func (c *peerConn) Read(b []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(b); err != nil || !c.drops() {
			return n, err
		}
	}
}

func (c *peerConn) Write(b []byte) (int, error) {
	if c.drops() {
		if _, err := c.Conn.Write(nil); err != nil { // the connection is closed
			return 0, err
		}
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// A listener tracks all connections of a node, so that they can be cut together.
type listener struct {
	net.Listener
	isolated atomic.Bool

	mu      sync.Mutex
	conns   []net.Conn
	severed bool
}

func (l *listener) Accept() (net.Conn, error) { return l.track(l.Listener.Accept()) }

func (l *listener) track(conn net.Conn, err error) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		return nil, err
	}
	l.conns = append(l.conns, conn)
	if l.severed {
		_ = conn.Close()
	}
	return conn, nil
}

// sever closes the connections and the listener. A node stops when its listener fails.
func (l *listener) sever() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.severed = true
	for _, conn := range l.conns {
		_ = conn.Close()
	}
	_ = l.Close()
}

func (l *listener) closeBroken() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, conn := range l.conns {
		if c, ok := conn.(*peerConn); ok && c.broken {
			_ = c.Close()
		}
	}
}
