package resp

import (
	"github.com/residedb/reside/internal/cluster"
	"github.com/residedb/reside/internal/server"
)

// Cluster makes a server a node of a cluster whose map never changes: there is no failover, and no slot
// moves. Whoever needs these needs a cluster of Redis or Valkey.
//
//	Nodes           []ClusterNode // the same for all servers
//	Self            string        // the ID of this one
//	PartialCoverage bool          // keys are served although other slots have no owner (cluster-require-full-coverage no)
type Cluster = server.Cluster

// ClusterNode is a server of a Cluster.
//
//	ID        string      // letters, digits, - and _
//	Addr      string      // "host:port", at which clients and replicas reach it
//	ReplicaOf string      // the ID of its primary, "" for a primary
//	Slots     []SlotRange // of a primary
type ClusterNode = server.ClusterNode

// SlotRange is a run of slots.
//
//	First int // 0 at least
//	Last  int // included, 16383 at most
type SlotRange = cluster.Range
