package oracle

import (
	"net"
	"strconv"
)

// Mover migrates slots in a real or fake cluster.
type Mover interface {
	// BeginMove starts migrating slot to shard.
	BeginMove(slot, shard int)
	// MoveKey migrates one key of that slot.
	MoveKey(key string)
	// MoveSlot migrates the remaining keys and assigns slot to shard.
	MoveSlot(slot, shard int)
}

// From returns a Mover that migrates slots away from the given primary, one at a time. A shard is identified by the
// index of its primary in Addrs.
func (c *Cluster) From(node int) Mover { return &mover{cluster: c, from: node} }

type mover struct {
	cluster  *Cluster
	from, to int
}

func (m *mover) set(at, slot int, state string, node int) {
	m.cluster.doUntilOK(at, "CLUSTER", "SETSLOT", strconv.Itoa(slot), state, m.cluster.do(node, "CLUSTER", "MYID").Text)
}

func (m *mover) BeginMove(slot, shard int) {
	m.to = shard
	m.set(shard, slot, "IMPORTING", m.from)
	m.set(m.from, slot, "MIGRATING", shard)
}

func (m *mover) MoveKey(key string) {
	host, port, _ := net.SplitHostPort(m.cluster.Addrs[m.to])
	m.cluster.doUntilOK(m.from, "MIGRATE", host, port, key, "0", "20000")
}

func (m *mover) MoveSlot(slot, shard int) {
	for _, key := range m.cluster.do(m.from, "CLUSTER", "GETKEYSINSLOT", strconv.Itoa(slot), "1000000").Elems {
		m.MoveKey(key.Text)
	}
	m.set(shard, slot, "NODE", shard)
	m.set(m.from, slot, "NODE", shard)
}
