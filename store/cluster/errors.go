package cluster

import (
	"errors"

	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store/cluster/internal/backup"
	"github.com/residedb/reside/store/cluster/internal/node"
	"github.com/residedb/reside/store/cluster/internal/transport"
	"github.com/residedb/reside/store/remote"
)

// Errors of a node and its stores. Test for them with [errors.Is].
var (
	// ErrUnknown is returned by a write that may or may not have taken effect, because its leader failed or its
	// context ended. Repeat the write only if it is idempotent. It is the same error as remote.ErrUnknown.
	ErrUnknown = remote.ErrUnknown
	// ErrUnavailable is returned by a call that gave up waiting for its shard to get a reachable leader. The call had
	// no effect, unless the error also matches ErrUnknown.
	ErrUnavailable = sharding.ErrUnavailable
	// ErrSecret is returned by Open if most peers have another secret.
	ErrSecret = transport.ErrSecret
	// ErrMismatch is returned by Open if Shards or Copies differs from the setting of the directory or of most peers.
	ErrMismatch = node.ErrMismatch
	// ErrOtherCluster is returned by Open if the directory belongs to another cluster than most peers, or was
	// recovered separately from them.
	ErrOtherCluster = node.ErrOtherCluster
	// ErrNoSpare is returned by Leave if too few nodes would remain for the copies of a shard.
	ErrNoSpare = errors.New("cluster: no other node can take over this node's copies")
	// ErrHandover is returned by Close and Shutdown if they gave up a handover, and so left a shard without a majority.
	ErrHandover = node.ErrHandover
	// ErrNotEmpty is returned by Restore if the cluster has keys.
	ErrNotEmpty = backup.ErrNotEmpty
)
