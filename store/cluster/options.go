package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster/internal/node"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/resp"
)

// Options configure a node. Addr, Peers and Secret are required.
type Options struct {
	// Addr is the "host:port" at which peers and Redis clients reach the node. An empty host means 127.0.0.1. The
	// address may change when the node restarts.
	Addr string
	// Peers finds the other nodes, including those that are not ready. It may be nil if Size is 1.
	Peers Peers
	// Secret is shared by all nodes, and gives full access to the cluster. Unless the node listens only on loopback,
	// it must have at least 16 bytes. Surrounding white space is ignored.
	Secret string

	// Size is the number of nodes that are needed to bootstrap the cluster. It must be more than half of the nodes that
	// start, so that they cannot bootstrap two clusters. The default is 3.
	Size int
	// Shards is the number of parts that the keyspace is divided into, at most 256. It is fixed at bootstrap. With
	// more than one, all keys of a call must have the same hash slot. The default is 1.
	Shards int
	// Copies is the number of voters of each shard, at most 9. It is fixed at bootstrap. A shard is available while
	// a majority of them are. The default is 3.
	Copies int
	// Everywhere makes this node keep a non-voting copy of each shard of which it is not a voter, so that all reads
	// of [Node.Local] are local. The default is false.
	Everywhere bool
	// NonVoter keeps this node from ever voting or leading, so that it can stop at any time. Set it on the part of a
	// fleet that scales. Such a node does not count toward Size, and stores no data unless Everywhere is set. The
	// default is false.
	NonVoter bool
	// Dir is the directory in which the node stores its copies. Each write is synced there before the node
	// acknowledges it. The default is to store them only in memory.
	Dir string
	// InitialBackup opens the backup that a new cluster starts with, which may be compressed with gzip or zstd. Only the
	// node that bootstraps the cluster calls it, so it never affects an existing cluster. Set it on all nodes that may
	// vote. It must return when ctx is done. If there is no backup yet, it may return nil and no error to start empty.
	//
	// [Open] waits until a majority has stored the data. If the backup cannot be read, it fails on the bootstrapping
	// node, and the others keep waiting. The default is to start empty.
	InitialBackup func(ctx context.Context) (io.ReadCloser, error)
	// MaxBackupAge is the age above which InitialBackup is rejected. It is required without Dir, because such nodes
	// bootstrap a new cluster whenever all of them restart, which must not bring back a forgotten backup. The default
	// is no limit.
	MaxBackupAge time.Duration

	// Timeout is how long a leader may be silent before another is elected, at least 50 ms. It should be the same on
	// all nodes, and ten times the round-trip time or more. The default is 1 second.
	Timeout time.Duration
	// ReplaceAfter is how long a node may be unreachable before its copies are recreated on other nodes. A node that
	// joins ends the wait. The default is 10 seconds, and 10 minutes for a node that has a directory. Such a node also
	// gets only 10 seconds if another was closed at the same time, or if it is not one of the initial nodes and ran for
	// less than 30 election timeouts.
	ReplaceAfter time.Duration
	// AutoRecover makes a shard that has had no majority for ReplaceAfter restart from its best reachable copy, or
	// empty, as with [Node.Recover]. It must be set on every node, and cannot be combined with Dir. Size nodes then
	// also bootstrap a cluster after ReplaceAfter although other peers do not answer.
	//
	// It is meant for caches, and is unsafe for locks and jobs: it gives up linearizability under a partition. Each
	// side then accepts writes, and when the sides meet, those of all but one are lost. The default is false.
	AutoRecover bool
	// RetryTimeout is how long a call is retried, as while its shard has no leader. A negative value disables
	// retries. The default is 30 seconds.
	RetryTimeout time.Duration

	// MaxMemory limits the size of the whole keyspace, not counting copies; see store.Options. Each shard gets an
	// equal share. The setting of a shard's leader applies. The default is no limit.
	MaxMemory int64
	// Eviction selects the keys to evict when MaxMemory is reached. The default is store.NoEviction.
	Eviction store.Policy
	// NoEvict lists glob patterns of keys that are never evicted; see store.Options. The setting of a shard's leader
	// applies, so it should be the same on all nodes. The default is no patterns.
	NoEvict []string
	// Logger receives changes of members and leaders, moves and failures, but no keys, values or secrets. The default
	// is to send errors, and the warnings that call for action, to slog.Default, as for store.Options.Logger.
	Logger *slog.Logger
	// Clock provides the time for TTLs, locks, caches, limiters and queues, for tests. Elections do not use it. The
	// default is the system clock.
	Clock store.Clock

	// Server configures the service for Redis clients, such as their password. Its TLS also applies to peers. Its
	// ReplicaOf, Cluster, ConfigFile and the options for a primary must not be set. The default is no password and no
	// TLS.
	Server resp.Options
	// Unprotected admits Redis clients from other hosts even if they need no password. The default is false.
	Unprotected bool
	// PeerTLS configures TLS for connections to peers, and requires Server.TLS. The default is to present the
	// certificate of Server.TLS, and to authenticate the peer and the TLS session by the secret instead of a host name.
	PeerTLS *tls.Config
	// Listener accepts the connections that are made to Addr, as behind a port mapping. The node closes it, even if
	// Open fails. The default is to listen on Addr.
	Listener net.Listener
	// Dial opens a connection to a peer, to which the node adds TLS. The default is a [net.Dialer].
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

const (
	minSecret  = 16
	minTimeout = 50 * time.Millisecond
)

func (o *Options) setDefaults() {
	o.Size = cmp.Or(o.Size, 3)
	o.Shards = cmp.Or(o.Shards, 1)
	o.Copies = cmp.Or(o.Copies, 3)
	o.Timeout = cmp.Or(o.Timeout, time.Second)
	o.Secret = strings.TrimSpace(o.Secret)
	o.Server.Unprotected = o.Server.Unprotected || o.Unprotected
	if o.Peers == nil && o.Size == 1 {
		o.Peers = List()
	}
}

func (o *Options) check() error {
	counts := []struct {
		name         string
		value, limit int
	}{
		{"Size", o.Size, protocol.MaxNodes},
		{"Shards", o.Shards, protocol.MaxShards},
		{"Copies", o.Copies, protocol.MaxCopies},
	}
	for _, c := range counts {
		if c.value < 1 || c.value > c.limit {
			return fmt.Errorf("cluster: Options.%s is %d, but must be between 1 and %d", c.name, c.value, c.limit)
		}
	}

	switch {
	case o.Secret == "":
		return errors.New("cluster: Options.Secret is empty; give all nodes the same random secret")
	case o.Peers == nil:
		return errors.New("cluster: Options.Peers is not set; for a single node, set Size to 1")
	case o.Timeout < minTimeout:
		return fmt.Errorf("cluster: Options.Timeout is %v, but must be at least %v", o.Timeout, minTimeout)
	case o.ReplaceAfter < 0 || o.MaxMemory < 0 || o.MaxBackupAge < 0:
		return errors.New("cluster: Options.MaxBackupAge, Options.ReplaceAfter and Options.MaxMemory must not be negative")
	case o.InitialBackup != nil && o.Dir == "" && !o.NonVoter && o.MaxBackupAge == 0:
		return errors.New("cluster: Options.InitialBackup without Options.Dir requires Options.MaxBackupAge, " +
			"because the backup is restored whenever all nodes restart")
	case o.AutoRecover && o.Dir != "":
		return errors.New("cluster: Options.AutoRecover can lose acknowledged writes, so it cannot be combined with Options.Dir")
	case o.Server.ReplicaOf != "" || o.Server.Cluster != nil || o.Server.ConfigFile != "":
		return errors.New("cluster: Options.Server must not have ReplicaOf, Cluster or ConfigFile")
	case o.Server.PrimaryUser != "" || o.Server.PrimaryPassword != "" || o.Server.PrimaryTLS != nil:
		return errors.New("cluster: a node has no primary, so remove PrimaryUser, PrimaryPassword and PrimaryTLS " +
			"from Options.Server")
	case o.PeerTLS != nil && o.Server.TLS == nil:
		return errors.New("cluster: Options.PeerTLS requires Options.Server.TLS")
	}
	remedies := vfs.Remedies{Memory: "leave Dir empty to keep the data in memory"}
	if err := vfs.CheckDirPath(o.Dir, remedies); err != nil {
		return fmt.Errorf("cluster: cannot use Options.Dir: %w", err)
	}
	return o.Server.Check()
}

// listen sets o.Listener if it is nil, and completes o.Addr.
func (o *Options) listen() error {
	host, port, err := net.SplitHostPort(o.Addr)
	if err != nil || net.ParseIP(host).IsUnspecified() {
		return fmt.Errorf("cluster: Options.Addr is %q, but must be a host:port that other nodes can connect to", o.Addr)
	}
	host = cmp.Or(host, "127.0.0.1")

	if o.Listener == nil {
		if o.Listener, err = net.Listen("tcp", net.JoinHostPort(host, port)); err != nil {
			return fmt.Errorf("cluster: %w", err)
		}
		port = "0"
	}
	if port == "0" {
		_, port, _ = net.SplitHostPort(o.Listener.Addr().String())
	}

	tcp, ok := o.Listener.Addr().(*net.TCPAddr)
	if len(o.Secret) < minSecret && (!ok || !tcp.IP.IsLoopback()) {
		return fmt.Errorf("cluster: Options.Secret must have at least %d bytes for a node that listens beyond loopback", minSecret)
	}

	if o.Addr, err = normalize(net.JoinHostPort(host, port)); err != nil {
		return fmt.Errorf("cluster: Options.Addr: %w", err)
	}
	return nil
}

func (o *Options) tick() time.Duration { return o.Timeout / time.Duration(node.ElectionTimeout) }

func (o *Options) replaceAfter(durable bool) node.Ticks {
	d := 10 * time.Second
	if durable {
		d = 10 * time.Minute
	}
	return node.Ticks(cmp.Or(o.ReplaceAfter, d) / o.tick())
}

// Format implements [fmt.Formatter]. It hides the secret and the passwords for every verb.
func (o Options) Format(f fmt.State, verb rune) {
	type plain Options
	if o.Secret != "" {
		o.Secret = "(hidden)"
	}
	fmt.Fprintf(f, fmt.FormatString(f, verb), plain(o))
}

// LogValue implements [slog.LogValuer]. It hides the secret and the passwords, as Format does.
func (o Options) LogValue() slog.Value { return slog.StringValue(fmt.Sprintf("%+v", o)) }
