package resp

import (
	"github.com/residedb/reside/internal/cluster"
	"github.com/residedb/reside/internal/server"
)

// Cluster configures a server as a node of a cluster with a static slot map. There is no failover and no slot
// migration. For automatic failover, use package store/cluster; for slot migration, Redis or Valkey. Its fields are:
//
//	Nodes           []ClusterNode // all nodes; must be the same on every server
//	Self            string        // the ID of this node
//	PartialCoverage bool          // serve keys even if some slots are unassigned (cluster-require-full-coverage no)
type Cluster = server.Cluster

// A ClusterNode describes one server of a Cluster. Its fields are:
//
//	ID        string      // letters, digits, - and _
//	Addr      string      // the "host:port" that clients and replicas connect to
//	ReplicaOf string      // the ID of the node's primary, or "" for a primary
//	Slots     []SlotRange // the slots that a primary owns
type ClusterNode = server.ClusterNode

// A SlotRange is a range of hash slots. Its fields are:
//
//	First int // at least 0
//	Last  int // inclusive, at most 16383
type SlotRange = cluster.Range
