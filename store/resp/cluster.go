package resp

import "github.com/residedb/reside/internal/server"

// Cluster configures a server as a node of a cluster with a static slot map. There is no failover and no slot
// migration. For automatic failover, use package store/cluster; for slot migration, Redis or Valkey.
type Cluster struct {
	// Nodes lists all nodes. It must be the same on every server.
	Nodes []ClusterNode
	// Self is the ID of this node.
	Self string
	// PartialCoverage makes the node serve keys even if some slots are unassigned (cluster-require-full-coverage no).
	// The default is false.
	PartialCoverage bool
}

// A ClusterNode describes one server of a [Cluster].
type ClusterNode struct {
	ID        string      // the node's name, of letters, digits, - and _; Redis uses 40 hexadecimal digits
	Addr      string      // the "host:port" that clients and replicas connect to
	ReplicaOf string      // the ID of the node's primary, or "" for a primary
	Slots     []SlotRange // the slots that a primary owns; a replica must have none
}

// A SlotRange is a range of hash slots.
type SlotRange struct {
	First int // the first slot, at least 0
	Last  int // the last slot, inclusive and at most 16383
}

// internal converts c, which may be nil, for package server.
func (c *Cluster) internal() *server.Cluster {
	if c == nil {
		return nil
	}
	converted := &server.Cluster{Self: c.Self, PartialCoverage: c.PartialCoverage}
	for _, n := range c.Nodes {
		node := server.ClusterNode{ID: n.ID, Addr: n.Addr, ReplicaOf: n.ReplicaOf}
		for _, r := range n.Slots {
			node.Slots = append(node.Slots, server.SlotRange(r))
		}
		converted.Nodes = append(converted.Nodes, node)
	}
	return converted
}
