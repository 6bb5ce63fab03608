package oracle

import (
	"net"
	"strconv"
)

// Mover is a cluster, real or fake, whose slots a test moves.
type Mover interface {
	// BeginMove lets a slot begin to move to a shard.
	BeginMove(slot, shard int)
	// MoveKey takes one of its keys there.
	MoveKey(key string)
	// MoveSlot ends the move.
	MoveSlot(slot, shard int)
}

// From moves slots of a primary, one at a time. Shards are known by the places of their primaries in Addrs.
func (c *Cluster) From(node int) Mover { return &mover{c: c, from: node} }

type mover struct {
	c        *Cluster
	from, to int
}

func (m *mover) set(at, slot int, state string, node int) {
	m.c.doUntilOK(at, "CLUSTER", "SETSLOT", strconv.Itoa(slot), state, m.c.do(node, "CLUSTER", "MYID").Text)
}

func (m *mover) BeginMove(slot, shard int) {
	m.to = shard
	m.set(shard, slot, "IMPORTING", m.from)
	m.set(m.from, slot, "MIGRATING", shard)
}

func (m *mover) MoveKey(key string) {
	host, port, _ := net.SplitHostPort(m.c.Addrs[m.to])
	m.c.doUntilOK(m.from, "MIGRATE", host, port, key, "0", "20000")
}

func (m *mover) MoveSlot(slot, shard int) {
	for _, key := range m.c.do(m.from, "CLUSTER", "GETKEYSINSLOT", strconv.Itoa(slot), "1000000").Elems {
		m.MoveKey(key.Text)
	}
	m.set(shard, slot, "NODE", shard)
	m.set(m.from, slot, "NODE", shard)
}
