package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/store/cluster/internal/node"
	"github.com/residedb/reside/store/cluster/internal/rpc"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

const (
	// idleTimeout is how long the transfer of a snapshot or backup may make no progress.
	idleTimeout = time.Minute
	// resolveTimeout limits a call of Options.Peers.
	resolveTimeout = 10 * time.Second
)

// network makes a node's outgoing connections. It implements node.Network.
type network struct {
	*transport.Transport
	node  *Node
	seeds atomic.Pointer[seeds]
}

// seeds holds the last successful result of Options.Peers, and the error of the last call.
type seeds struct {
	addrs []string
	err   error
}

func (w *network) Seeds() ([]string, error) {
	s := w.seeds.Load()
	return s.addrs, s.err
}

// resolve updates the seeds. It returns only errors that a retry cannot fix.
func (w *network) resolve(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	s := *cmp.Or(w.seeds.Load(), new(seeds))
	s.err = w.node.front.Contain("Options.Peers", func() error {
		addrs, err := w.node.opts.Peers.resolve(ctx)
		if err == nil {
			s.addrs = addrs
		}
		return err
	})
	w.seeds.Store(&s)
	if errors.Is(s.err, errAddress) {
		return fmt.Errorf("cluster: Options.Peers: %w", s.err)
	}
	return nil
}

// followPeers updates the seeds until the node stops.
func (w *network) followPeers() {
	n := w.node
	for {
		interval := n.opts.Timeout / 2
		if n.Ready() { // from now on, new nodes usually introduce themselves
			interval *= 10
		}
		select {
		case <-time.After(interval):
			_ = w.resolve(n.core.Context()) // the seeds have the error
			w.logSeeds()
		case <-n.Done():
			return
		}
	}
}

// logSeeds logs a failure of the last call of Options.Peers.
func (w *network) logSeeds() {
	const message = "Options.Peers failed"
	log := w.node.front.Log()
	if _, err := w.Seeds(); err != nil && w.node.Err() == nil {
		log.Emit(message, asynclog.Retrying, message, "error", err)
	} else {
		log.Resolved(message)
	}
}

func (w *network) client() rpc.Client {
	return rpc.Client{Transport: w.Transport, Cluster: w.node.core.Topology().ClusterID(), Idle: idleTimeout}
}

// SendSnapshot gives up when the receiver becomes unreachable, because a shard sends only one snapshot at a time.
func (w *network) SendSnapshot(addr string, write func(io.Writer) error) error {
	n := w.node
	ctx, cancel := context.WithCancel(n.core.Context())
	defer cancel()
	n.tasks.Go(func() {
		defer cancel()
		_, _ = n.await(ctx, func(t *node.Topology) bool { return !t.Reaches(addr) })
	})
	return w.client().Call(ctx, addr, rpc.Snapshot, write, io.Discard)
}

// dialCommands opens a connection for the calls of handles.
func (w *network) dialCommands(ctx context.Context, _, addr string) (net.Conn, error) {
	if addr != w.node.opts.Addr {
		return w.client().Dial(ctx, addr, rpc.Commands)
	}
	own := w.node.opts.Listener.Addr()
	client, server := bufconn.New(bufconn.Options{Window: 1 << 20, Client: own, Server: own})
	w.node.server.ServePeer(server)
	return client, nil
}
