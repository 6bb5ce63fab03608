package node

import (
	"context"
	"io"
	"math/rand/v2"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// Ticks is a time or a duration, measured in calls of [Node.Tick].
type Ticks int64

// ElectionTimeout is the time after which a follower gives up on a silent leader. A leader sends a heartbeat at each
// tick, or with each report if its shard is idle.
const ElectionTimeout Ticks = 10

const (
	reportInterval = ElectionTimeout / 3
	peerTimeout    = ElectionTimeout * 3 / 2 // after this silence, a node is unreachable
	forgetAfter    = 60 * ElectionTimeout    // after this silence, a node that has no copy is forgotten
	stallTimeout   = 10 * ElectionTimeout    // limits a round, a write to the disk, and a cluster's bootstrap
	balanceDelay   = ElectionTimeout / 2     // how long the cluster must be healthy before each step of balancing
	probation      = 30 * ElectionTimeout    // how long a node must be up before a majority may depend on it
	// bootstrapDelay is how long the nodes of an existing cluster may take to connect to a known address.
	bootstrapDelay = ElectionTimeout * 4 / 5
)

const (
	maxEntryBytes = 1 << 30
	maxBacklog    = 64 << 20 // bytes that may wait for the loop, for the disk, or for one copy
	maxExports    = 2        // concurrent snapshots that a node sends or saves
)

// Config configures a Node. The options that package cluster exports are documented there.
type Config struct {
	Addr                  string
	Size, Shards, Copies  int
	Everywhere            bool
	NonVoter, AutoRecover bool

	// NewAddr means that the system has chosen Addr, so that no cluster can be trying to connect to it.
	NewAddr bool
	// Version is the version of the module, for the status.
	Version string
	// MaxLevel is the highest feature level that the node supports.
	MaxLevel uint64
	// HandoverTimeout is how long a closing node waits for progress.
	HandoverTimeout Ticks
	// ReplaceAfter returns how long a node may be unreachable before its copies are replaced.
	ReplaceAfter func(durable bool) Ticks
	// LoadBackup, if not nil, loads the initial data of a new cluster into one empty engine per shard.
	LoadBackup func(ctx context.Context, shards []*engine.Engine) error
	// RetainBytes is the size of the applied entries that each shard keeps in memory for lagging followers.
	RetainBytes int64
	// CheckpointBytes is the least growth of the log on disk that causes new snapshots, if the disk has room.
	CheckpointBytes int64

	// Front is an empty engine that provides the node's clock, log and configuration. New sets its broker.
	Front   *engine.Engine
	Dir     *disk.Dir // nil for a node without a directory
	Network Network
	Rand    *rand.Rand
	// Go runs a task in the background. It must be safe for concurrent use.
	Go func(task func())
	// OnGap is called when published messages may have been lost. It must not block.
	OnGap func()
}

// A Network connects a node to its peers. It may lose, delay, reorder and duplicate frames. Only SendSnapshot may
// block, and only it is called outside the loop.
type Network interface {
	// Seeds returns the configured addresses of peers, or the reason why they are unknown.
	Seeds() ([]string, error)
	// SetAddrs sets the addresses to stay connected to.
	SetAddrs(addrs []string)
	// Probe returns the state of the connection to an address.
	Probe(addr string) transport.Probe
	// Send queues a copy of frame for the Receive method of a node, and reports false if it was dropped.
	Send(to uint64, lane transport.Lane, frame []byte) bool
	// SendShared is like Send for a frame in two parts, and retains tail.
	SendShared(to uint64, lane transport.Lane, head, tail []byte) bool
	// SendSnapshot passes the output of write to the ReceiveSnapshot method of the node at addr.
	SendSnapshot(addr string, write func(io.Writer) error) error
}

// searching returns the identity of a node that belongs to no cluster.
func (c *Config) searching(id protocol.NodeID) protocol.Identity {
	return protocol.Identity{Node: id, Cluster: protocol.Cluster{Size: c.Size, Shards: c.Shards, Copies: c.Copies}}
}
