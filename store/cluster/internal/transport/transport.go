package transport

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
)

// A Lane is one of the connections to a peer. Frames on one lane do not delay those on another.
type Lane uint8

// The lanes.
const (
	Control  Lane = iota // heartbeats and votes
	Bulk                 // entries
	Messages             // published messages
)

// Lanes is the number of lanes.
const Lanes = 3

// A Service identifies the purpose of a stream. The caller defines the values.
type Service uint8

// Config configures a Transport. A connection whose callback is nil is closed.
type Config struct {
	// Node is the ID of this node, or 0 for a tool that only opens streams.
	Node uint64
	// Secret is the key that all peers share.
	Secret string
	// ServerTLS, if not nil, makes peers that connect use TLS.
	ServerTLS *tls.Config
	// ClientTLS configures TLS for dialing. The default, if ServerTLS is set, is to present the certificate of
	// ServerTLS and to authenticate the peer by the secret alone, whose proof is bound to the TLS session.
	ClientTLS *tls.Config
	// Dial opens connections. The default is the DialContext method of a net.Dialer.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Timeout is the election timeout, from which the transport derives its own timeouts. The default is one second.
	Timeout time.Duration
	// Receive is called for each frame, which it owns. Calls for different connections are concurrent. It may block,
	// but Close waits for it. An error closes the connection.
	Receive func(from uint64, frame []byte) error
	// Stream is called in its own goroutine for each stream that a peer opens. It owns c.
	Stream func(from uint64, s Service, c net.Conn)
	// Client is called in its own goroutine, before any TLS, for each connection that is not a peer's. It owns c.
	Client func(c net.Conn)
	// Log receives connection failures and panics. It may be nil.
	Log *asynclog.Log
}

// A Transport manages the connections of one node. It is safe for concurrent use.
type Transport struct {
	config  Config
	ctx     context.Context // done once Close has flushed the lanes
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu         sync.RWMutex
	closed     bool
	peers      map[string]*peer // by address
	routes     map[uint64]*link // by node ID
	handshakes []*net.Conn      // unauthenticated inbound connections, oldest first
}

// New returns a Transport that has no connections yet.
func New(c Config) *Transport {
	if c.Timeout <= 0 {
		c.Timeout = time.Second
	}
	if c.Dial == nil {
		c.Dial = new(net.Dialer).DialContext
	}
	c.ServerTLS, c.ClientTLS = peerTLS(c.ServerTLS, c.ClientTLS)
	t := &Transport{config: c, peers: map[string]*peer{}, routes: map[uint64]*link{}}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Send queues a frame for a node, without blocking and without retaining the frame. It reports false if it drops the
// frame because the node is not connected, 64 MiB are already queued on the lane, or the frame exceeds MaxFrame.
//
// The frames of a lane arrive in order while its connection lasts. When the connection is replaced, its last frames
// may be lost, or be received after the first frames of the new one.
func (t *Transport) Send(to uint64, lane Lane, frame []byte) bool {
	s := t.route(to, lane)
	if s == nil || len(frame) > MaxFrame {
		return false
	}
	return s.send(uint32(len(frame)), frame)
}

// SendShared is like Send for a frame that consists of head and tail. It retains tail, which must never change, instead
// of copying it. Such tails have a queue limit of their own, so a large one does not cause small frames to be dropped.
func (t *Transport) SendShared(to uint64, lane Lane, head, tail []byte) bool {
	s := t.route(to, lane)
	if s == nil || len(head)+len(tail) > MaxFrame {
		return false
	}
	return s.sendShared(head, tail)
}

// route returns the sender of a lane to a node, or nil if the node is not connected.
func (t *Transport) route(to uint64, lane Lane) *sender {
	t.mu.RLock()
	defer t.mu.RUnlock()
	l := t.routes[to]
	if l == nil {
		return nil
	}
	return l.lanes[lane]
}

// Open opens an authenticated stream to the node at addr. The context applies only until Open returns.
func (t *Transport) Open(ctx context.Context, addr string, s Service) (net.Conn, error) {
	if t.ctx.Err() != nil {
		return nil, net.ErrClosed
	}
	ctx, cancel := context.WithTimeout(ctx, t.handshakeTimeout())
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()
	c, _, err := t.dial(ctx, addr, kindStream, uint8(s))
	return c, err
}

// handshakeTimeout returns the time limit for opening a stream and for an inbound handshake.
func (t *Transport) handshakeTimeout() time.Duration { return max(3*t.config.Timeout, 3*time.Second) }

// flushTimeout is the longest time that Close waits for peers to receive the queued frames.
const flushTimeout = 250 * time.Millisecond

// Close briefly waits for queued frames to be received, closes the listeners and lanes, and waits for the transport's
// goroutines. It does not wait for Config.Stream and Config.Client, which may still be called for connections that
// were accepted earlier, and does not close their connections.
func (t *Transport) Close() {
	t.mu.Lock()
	routes := t.routes
	t.closed = true
	t.routes = nil
	t.mu.Unlock()

	for _, l := range routes {
		for _, s := range l.lanes {
			s.send(lengthEnd, nil)
		}
	}

	ctx, cancel := context.WithTimeout(t.ctx, flushTimeout)
	defer cancel()
	for _, l := range routes {
		select {
		case <-l.done:
		case <-ctx.Done():
		}
	}

	t.cancel()
	t.running.Wait()
}

func (t *Transport) isClosed() bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.closed
}

// contain calls f and converts a panic to an error.
func contain(log *asynclog.Log, f func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = log.Panic("cluster connection", v)
		}
	}()
	return f()
}
