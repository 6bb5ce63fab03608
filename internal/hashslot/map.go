package hashslot

import (
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// None is the index that means no node. Nodes are identified by their index in a Map.
const None = -1

// A Node is a server in a cluster.
type Node struct {
	ID      string
	Host    string
	Port    int
	Primary int // index of the node's primary, or None if it is a primary
	Failed  bool
}

// Addr returns the "host:port" used in redirections. An IPv6 host is not put in brackets.
func (n Node) Addr() string { return n.Host + ":" + strconv.Itoa(n.Port) }

// DialAddr returns the address of the node in the form that net.Dial takes.
func (n Node) DialAddr() string {
	// This is net.JoinHostPort. Package store must not depend on net, which makes programs link dynamically.
	if strings.Contains(n.Host, ":") {
		return "[" + n.Host + "]:" + strconv.Itoa(n.Port)
	}
	return n.Addr()
}

// A Map lists the nodes of a cluster and the owner of each slot. It is immutable: methods that change it return a
// copy.
type Map struct {
	nodes  []Node
	owners [Count]int32
	moving map[int]int // target node of each migrating slot
	served int
}

// NewMap returns a map of the given nodes in which no slot has an owner.
func NewMap(nodes []Node) *Map {
	m := &Map{nodes: slices.Clone(nodes), moving: map[int]int{}}
	for slot := range m.owners {
		m.owners[slot] = None
	}
	return m
}

// Node returns the node with index i.
func (m *Map) Node(i int) Node { return m.nodes[i] }

// Len returns the number of nodes.
func (m *Map) Len() int { return len(m.nodes) }

// Find returns the index of the node with the given ID, or None.
func (m *Map) Find(id string) int {
	return slices.IndexFunc(m.nodes, func(n Node) bool { return n.ID == id })
}

// PrimaryOf returns the primary of node's shard, which may be node itself.
func (m *Map) PrimaryOf(node int) int {
	if p := m.nodes[node].Primary; p != None {
		return p
	}
	return node
}

// Replicas returns the replicas of primary, including failed ones. Replicas(None) returns all primaries.
func (m *Map) Replicas(primary int) (nodes []int) {
	for i, n := range m.nodes {
		if n.Primary == primary {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// Owner returns the primary that owns slot, or None.
func (m *Map) Owner(slot int) int { return int(m.owners[slot]) }

// Target returns the primary to which slot is migrating, or None.
func (m *Map) Target(slot int) int {
	if to, ok := m.moving[slot]; ok {
		return to
	}
	return None
}

// Moving returns the migrating slots in ascending order.
func (m *Map) Moving() []int { return slices.Sorted(maps.Keys(m.moving)) }

// Served returns the number of slots whose owner has not failed.
func (m *Map) Served() int { return m.served }

// Ranges yields each run of consecutive slots with the same owner, and that owner, in ascending order.
func (m *Map) Ranges() iter.Seq2[Range, int] {
	return func(yield func(Range, int) bool) {
		first := 0
		for slot, owner := range &m.owners {
			if slot+1 < Count && m.owners[slot+1] == owner {
				continue
			}
			if owner != None && !yield(Range{first, slot}, int(owner)) {
				return
			}
			first = slot + 1
		}
	}
}

// Assign returns a copy of m in which the slots in ranges belong to owner, which may be None, and are no longer
// migrating.
func (m *Map) Assign(owner int, ranges ...Range) *Map {
	return m.with(func(m *Map) {
		for _, r := range ranges {
			for slot := r.First; slot <= r.Last; slot++ {
				m.owners[slot] = int32(owner)
				delete(m.moving, slot)
			}
		}
	})
}

// Move returns a copy of m in which slot is migrating to the node with index target.
func (m *Map) Move(slot, target int) *Map { return m.with(func(m *Map) { m.moving[slot] = target }) }

// Fail returns a copy of m in which node is marked as failed or healthy.
func (m *Map) Fail(node int, failed bool) *Map {
	return m.with(func(m *Map) { m.nodes[node].Failed = failed })
}

// Promote returns a copy of m in which replica has swapped roles with its primary.
func (m *Map) Promote(replica int) *Map {
	old := m.PrimaryOf(replica)
	return m.with(func(m *Map) {
		for _, i := range append(m.Replicas(old), old) {
			m.nodes[i].Primary = replica
		}
		m.nodes[replica].Primary = None
		for slot := range Count {
			if m.Owner(slot) == old {
				m.owners[slot] = int32(replica)
			}
			if m.Target(slot) == old {
				m.moving[slot] = replica
			}
		}
	})
}

func (m *Map) with(change func(*Map)) *Map {
	next := &Map{nodes: slices.Clone(m.nodes), owners: m.owners, moving: maps.Clone(m.moving)}
	change(next)
	for r, owner := range next.Ranges() {
		if !next.nodes[owner].Failed {
			next.served += r.Last - r.First + 1
		}
	}
	return next
}
