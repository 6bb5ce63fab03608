package cluster

import (
	"iter"
	"maps"
	"slices"
	"strconv"
)

// None stands for no node. Nodes are known by their places in a map.
const None = -1

// Node is a server of a cluster.
type Node struct {
	ID      string
	Host    string
	Port    int
	Primary int // whose replica it is, None for a primary
	Failed  bool
}

// Addr is the address as redirections have it: without brackets, whatever the host is.
func (n Node) Addr() string { return n.Host + ":" + strconv.Itoa(n.Port) }

// Map is the nodes of a cluster and who has which slot. It never changes: methods make new ones.
type Map struct {
	nodes  []Node
	owners [Count]int32
	moving map[int]int // to which node, by slot
	served int
}

// New makes a map in which no slot has an owner.
func New(nodes []Node) *Map {
	m := &Map{nodes: slices.Clone(nodes), moving: map[int]int{}}
	for slot := range m.owners {
		m.owners[slot] = None
	}
	return m
}

// Node is the node at a place.
func (m *Map) Node(i int) Node { return m.nodes[i] }

// Len is the number of nodes.
func (m *Map) Len() int { return len(m.nodes) }

// Find is the node with an id, or None.
func (m *Map) Find(id string) int {
	return slices.IndexFunc(m.nodes, func(n Node) bool { return n.ID == id })
}

// PrimaryOf is the primary of a node's shard, which may be the node.
func (m *Map) PrimaryOf(node int) int {
	if p := m.nodes[node].Primary; p != None {
		return p
	}
	return node
}

// Replicas are those of a primary, failed ones too. Those of None are the primaries.
func (m *Map) Replicas(primary int) (nodes []int) {
	for i, n := range m.nodes {
		if n.Primary == primary {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// Owner is the primary that has a slot, or None.
func (m *Map) Owner(slot int) int { return int(m.owners[slot]) }

// Target is the primary to which a slot is moving, or None.
func (m *Map) Target(slot int) int {
	if to, ok := m.moving[slot]; ok {
		return to
	}
	return None
}

// Moving are the slots that have a target, in order.
func (m *Map) Moving() []int { return slices.Sorted(maps.Keys(m.moving)) }

// Served is how many slots have an owner that has not failed.
func (m *Map) Served() int { return m.served }

// Ranges are the runs of slots that have one owner, in order, each with it.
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

// Assign gives slots to a primary, or to None. That ends their moves.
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

// Move gives a slot a target.
func (m *Map) Move(slot, to int) *Map { return m.with(func(m *Map) { m.moving[slot] = to }) }

// Fail says whether a node has failed.
func (m *Map) Fail(node int, failed bool) *Map {
	return m.with(func(m *Map) { m.nodes[node].Failed = failed })
}

// Promote lets a replica change places with its primary.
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
