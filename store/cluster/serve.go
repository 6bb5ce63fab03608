package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/rpc"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

func (n *Node) serveClient(conn net.Conn) {
	n.hadClients.Store(true)
	n.server.ServeConn(conn)
}

// serveStream serves a request from a peer or from the program reside-cluster.
func (n *Node) serveStream(from uint64, service transport.Service, conn net.Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.released {
		_ = conn.Close()
		return
	}

	n.tasks.Go(n.front.Contained("peer request", func() {
		ctx, cancel := context.WithCancel(n.core.Context())
		defer cancel()
		keepOpen := context.AfterFunc(ctx, func() { _ = conn.Close() })
		if !rpc.Accept(conn, n.core.Topology().ClusterID(), idleTimeout) {
			return
		}

		switch service {
		case rpc.Commands:
			keepOpen()
			n.server.ServePeer(conn)
		case rpc.Snapshot:
			rpc.Serve(conn, idleTimeout, func(in io.Reader, _ io.Writer) error { return n.receiveSnapshot(from, in) })
		default:
			rpc.Serve(conn, idleTimeout, func(in io.Reader, out io.Writer) error {
				request, err := io.ReadAll(io.LimitReader(in, 2))
				if err != nil || len(request) > 1 {
					return protocol.ErrMalformed
				}
				n.tasks.Go(func() {
					awaitDisconnect(conn)
					cancel()
				})
				return n.answer(ctx, service, request, out)
			})
		}
	}))
}

// awaitDisconnect waits until a connection that carries no more input is closed.
func awaitDisconnect(conn net.Conn) {
	_ = conn.SetReadDeadline(time.Time{})
	_, _ = conn.Read(make([]byte, 1))
}

// receiveSnapshot withholds the details of malformed data, which may name a key, because the sender logs the error.
func (n *Node) receiveSnapshot(from uint64, in io.Reader) error {
	err := n.core.ReceiveSnapshot(protocol.NodeID(from), in)
	for _, kind := range []error{engine.ErrMalformed, engine.ErrWrongType, asynclog.ErrInternal} {
		if errors.Is(err, kind) {
			return kind
		}
	}
	return err
}

func (n *Node) answer(ctx context.Context, s transport.Service, request []byte, out io.Writer) error {
	switch s {
	case rpc.ShardData, rpc.ShardCopy:
		if len(request) != 1 || int(request[0]) >= n.opts.Shards {
			return protocol.ErrMalformed
		}
		shard := int(request[0])
		if s == rpc.ShardData {
			if err := n.core.Barrier(ctx, shard); err != nil {
				return err
			}
		}
		return n.writeCopy(ctx, shard, s == rpc.ShardCopy, out)
	case rpc.Status:
		return json.NewEncoder(out).Encode(n.Status())
	case rpc.Leave:
		return n.Leave(ctx)
	case rpc.Backup:
		return n.Backup(ctx, out)
	case rpc.BackupStale:
		return n.backupStale(ctx, out, func(stale []int) error { return json.NewEncoder(out).Encode(stale) })
	case rpc.BackupQuarantined:
		return n.backupQuarantined(ctx, out)
	case rpc.Recover:
		shards, err := n.Recover(ctx)
		if err != nil {
			return err
		}
		return json.NewEncoder(out).Encode(shards)
	}
	return errors.New("cluster: unknown request; the node may run an older version")
}
