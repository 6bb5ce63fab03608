package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/internal/server/respaccess"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/handles"
	"github.com/residedb/reside/store/cluster/internal/node"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
	"github.com/residedb/reside/store/resp"
)

// Open starts a node, and waits until it has bootstrapped or joined a cluster. The first Size nodes must therefore be
// opened concurrently. A node that restarts from its directory does not wait for its peers. ctx applies only to Open;
// if it is done first, the error says why the node was still waiting. With [Options.InitialBackup], ctx must leave time
// for the restore.
//
// The stores can be used at once: their calls wait for the election of a leader. See also [Node.Ready].
func Open(ctx context.Context, o Options) (*Node, error) {
	o.setDefaults()
	n := &Node{opts: o}
	n.handover, n.giveUp = context.WithCancelCause(context.Background())

	// This is registered before the first step, because the caller's listener must be closed even if that step fails.
	n.onClose(func() {
		if l := n.opts.Listener; l != nil {
			_ = l.Close()
		}
	})

	// Each step registers its cleanups as it goes, so release undoes exactly what has been started. connect precedes
	// start, because the loop uses the server and the transport, and a cloned directory must be found before it votes.
	opened := false
	defer func() {
		if !opened { // a step has failed, or user code has panicked
			n.release()
		}
	}()
	for _, step := range []func(context.Context) error{n.prepare, n.load, n.connect, n.start, n.join} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	opened = true
	return n, nil
}

// prepare checks the options and opens the listener.
func (n *Node) prepare(ctx context.Context) error {
	o := &n.opts
	if err := o.check(); err != nil {
		return err
	}

	n.frontStore = store.New(store.Options{
		Databases: 1,
		MaxMemory: o.MaxMemory,
		Eviction:  o.Eviction,
		NoEvict:   o.NoEvict,
		Clock:     o.Clock,
		Logger:    o.Logger,
	})
	n.front = bridge.Engine(n.frontStore)
	n.network.node = n
	n.onClose(func() { _ = n.frontStore.Close() })
	if err := n.front.CheckBegin(ctx); err != nil {
		return fmt.Errorf("cluster: %w", err) // store.New has rejected an option
	}

	// This comes before listen, which sets the listener and replaces port 0 with the chosen one.
	n.newAddr = o.Listener == nil && strings.HasSuffix(o.Addr, ":0")
	if err := o.listen(); err != nil {
		return err
	}
	return n.network.resolve(ctx)
}

// load creates the node's state, from its directory if it has one.
func (n *Node) load(ctx context.Context) (err error) {
	defer func() {
		if errors.Is(err, persist.ErrCorrupt) {
			err = fmt.Errorf("%w; %s", err, node.CorruptionRemedy)
		}
	}()

	opts := &n.opts
	cfg := node.Config{
		Addr:            opts.Addr,
		Size:            opts.Size,
		Shards:          opts.Shards,
		Copies:          opts.Copies,
		Everywhere:      opts.Everywhere,
		NonVoter:        opts.NonVoter,
		AutoRecover:     opts.AutoRecover,
		NewAddr:         n.newAddr,
		Version:         node.ModuleVersion(),
		MaxLevel:        uint64(effect.MaxLevel),
		HandoverTimeout: max(node.Ticks(handoverTimeout/opts.tick()), 5*node.ElectionTimeout),
		ReplaceAfter:    opts.replaceAfter,
		RetainBytes:     max(16<<20/int64(opts.Shards), 1<<20),
		CheckpointBytes: 64 << 20,
		Front:           n.front,
		Network:         &n.network,
		Rand:            rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		Go:              n.tasks.Go,
		OnGap:           func() { n.server.DropSubscribers() }, // n.server is not set yet
	}
	if opts.InitialBackup != nil {
		cfg.LoadBackup = n.loadInitialBackup
	}

	var stored disk.Contents
	if opts.Dir != "" {
		if cfg.Dir, stored, err = n.openDir(ctx); err != nil {
			return fmt.Errorf("cluster: cannot open directory %s: %w", opts.Dir, err)
		}
		n.dir = cfg.Dir
		n.onClose(n.closeDir)
		n.purger.resume(n.front.Now())
	}

	// Cleanups run in reverse, so the tasks have ended before the directory is closed. The cleanups that make them end
	// must be registered after this one, or Wait would never return.
	n.onClose(n.tasks.Wait)
	n.core, err = node.New(ctx, cfg, stored)
	return err
}

// connect starts accepting peers and clients.
func (n *Node) connect(ctx context.Context) error {
	opts := &n.opts
	serverOptions := opts.Server
	respaccess.SetCustom(&serverOptions, respaccess.Custom{
		New: func(o server.Options) *server.Server {
			n.server = server.NewSharded(n.front, n.core, o)
			return n.server
		},
		Dial: n.network.dialCommands,
	})
	srv := resp.NewServer(n.frontStore, serverOptions)
	n.onClose(func() { _ = n.server.Close() })
	if err := srv.Err(); err != nil {
		return err
	}

	n.network.Transport = transport.New(transport.Config{
		Node:      uint64(n.core.ID()),
		Secret:    opts.Secret,
		ServerTLS: opts.Server.TLS,
		ClientTLS: opts.PeerTLS,
		Dial:      opts.Dial,
		Timeout:   opts.Timeout,
		Log:       n.front.Log(),
		Stream:    n.serveStream,
		Client:    n.serveClient,
		Receive: func(from uint64, frame []byte) error {
			n.core.Receive(protocol.NodeID(from), frame)
			return nil
		},
	})
	n.onClose(func() {
		// If Open fails before start, nothing else stops the node, and the tasks below wait for that.
		n.core.Stop()
		n.network.Close()
	})

	n.tasks.Go(func() { n.accept(opts.Listener) })
	n.tasks.Go(n.network.followPeers)
	if opts.Dir == "" {
		return nil
	}
	n.tasks.Go(n.watchDir)
	return n.checkNotCloned(ctx)
}

// start starts Raft and creates the stores. Local then has the data of the directory.
func (n *Node) start(ctx context.Context) error {
	o := &n.opts
	stopped := make(chan struct{})
	n.tasks.Go(func() {
		defer close(stopped)
		n.front.Contained("Raft loop", n.loop)()
	})

	// The loop ends before the transport is closed, so that its last report, which says that the node has closed, is
	// still sent. It ends after drain, because the calls in progress need it to commit.
	n.onClose(func() {
		n.core.Stop()
		<-stopped
	})

	n.store, n.local = handles.New(handles.Config{
		Node: n.core, Dial: n.network.dialCommands, Timeout: o.Timeout, RetryTimeout: o.RetryTimeout,
		Clock: o.Clock, Logger: o.Logger,
	})
	n.onClose(n.drain)
	if err := n.core.AwaitReplay(ctx); err != nil {
		return err
	}

	// A purge before the end of the replay would take snapshots that cover too few entries.
	if n.dir != nil {
		n.tasks.Go(n.front.Contained("purging the directory", n.runPurges))
	}
	return nil
}

func (n *Node) accept(l net.Listener) {
	if err := n.network.Serve(l); err != nil {
		n.core.Fail(fmt.Errorf("cluster: cannot accept connections: %w", err))
	}
}

// loop drives the node's state machine until it stops. A process that is paused misses ticks, so its node does not
// conclude that the peers were silent.
func (n *Node) loop() {
	ticker := time.NewTicker(n.opts.tick())
	defer ticker.Stop()
	for running := n.core.Tick(); running; {
		select {
		case <-ticker.C:
			running = n.core.Tick()
		case <-n.core.Wake():
			running = n.core.Process()
		}
	}
}

// join waits until the node belongs to a cluster.
func (n *Node) join(ctx context.Context) error {
	t, err := n.await(ctx, func(t *node.Topology) bool { return t.Waiting == nil })
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("cluster: cannot join a cluster: %w: %w", err, t.Waiting)
	}
	if err != nil {
		return err
	}
	return t.Rejected
}
