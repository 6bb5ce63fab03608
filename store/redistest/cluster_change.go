package redistest

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/hashslot"
)

// BeginMove starts migrating slot to shard, without moving any keys. The current owner still serves the keys that
// it has. It replies ASK for other keys, and TRYAGAIN for a command with both kinds. Use [Slot] to find the slot of
// a key.
//
// Redis: CLUSTER SETSLOT IMPORTING, CLUSTER SETSLOT MIGRATING
func (c *Cluster) BeginMove(slot, shard int) {
	c.t.Helper()
	c.change(slot, func(m *hashslot.Map) error {
		to := c.primaryIndex(shard)
		if owner := m.Owner(slot); owner == to || owner == hashslot.None || m.Target(slot) != hashslot.None {
			return fmt.Errorf("cannot start moving slot %d to shard %d: the slot is already on that shard, already moving, or unassigned", slot, shard)
		}
		c.group.Set(m.Move(slot, to))
		return nil
	})
}

// MoveKey moves key, if it exists, to the shard that its slot is migrating to. See BeginMove.
//
// Redis: MIGRATE
func (c *Cluster) MoveKey(key string) {
	c.t.Helper()
	slot := Slot(key)
	c.change(slot, func(m *hashslot.Map) error {
		if m.Target(slot) == hashslot.None {
			return fmt.Errorf("cannot move key %q: its slot is not moving; call BeginMove first", key)
		}
		return c.migrateKeys(m.Target(slot), func(k string) bool { return k == key })
	})
}

// MoveSlot assigns slot to shard and moves its keys there. It can be used alone or to complete BeginMove. The
// former owner then replies MOVED, also to clients blocked on those keys, and ends the subscriptions to the slot's
// shard channels. It takes time proportional to the number of keys in the cluster.
//
// Redis: MIGRATE, CLUSTER SETSLOT NODE
func (c *Cluster) MoveSlot(slot, shard int) {
	c.t.Helper()
	c.change(slot, func(m *hashslot.Map) error {
		to := c.primaryIndex(shard)
		c.group.Set(m.Assign(to, hashslot.Range{First: slot, Last: slot}))
		return c.migrateKeys(to, func(k string) bool { return Slot(k) == slot })
	})
}

// DropSlot leaves slot unassigned until MoveSlot is called. Its keys are kept, but commands on them fail with
// CLUSTERDOWN. Unless ClusterOptions.PartialCoverage is set, so do commands on all other keys.
//
// Redis: CLUSTER DELSLOTS
func (c *Cluster) DropSlot(slot int) {
	c.t.Helper()
	c.change(slot, func(m *hashslot.Map) error {
		c.group.Set(m.Assign(hashslot.None, hashslot.Range{First: slot, Last: slot}))
		return nil
	})
}

// LosePrimary takes down the primary of shard and promotes a replica. No writes are lost. Up brings the old primary
// back as a replica.
func (c *Cluster) LosePrimary(shard int) {
	c.t.Helper()
	c.change(0, func(m *hashslot.Map) error {
		old := c.primaryIndex(shard)
		for _, i := range m.Replicas(old) {
			if !m.Node(i).Failed {
				c.group.Set(m.Fail(old, true).Promote(i))
				return nil
			}
		}
		return fmt.Errorf("shard %d has no replica to promote; use Down to take down the whole shard", shard)
	})
}

// Down takes down all nodes of shard: their clients are disconnected and new connections are refused. The other
// nodes reply CLUSTERDOWN. With ClusterOptions.PartialCoverage they keep serving, and as in Redis they still
// redirect clients to the failed shard for its slots.
func (c *Cluster) Down(shard int) {
	c.t.Helper()
	c.fail(shard, true)
}

// Up restarts the nodes of shard that are down. The shard keeps its keys.
func (c *Cluster) Up(shard int) {
	c.t.Helper()
	c.fail(shard, false)
}

func (c *Cluster) fail(shard int, failed bool) {
	c.t.Helper()
	c.change(0, func(m *hashslot.Map) error {
		head := c.primaryIndex(shard)
		for _, i := range append(m.Replicas(head), head) {
			m = m.Fail(i, failed)
		}
		c.group.Set(m)
		return nil
	})
}

// change validates slot and calls f with the slot map while no client command is running. An error from f is a
// fatal test error.
func (c *Cluster) change(slot int, f func(*hashslot.Map) error) {
	c.t.Helper()
	if slot < 0 || slot >= hashslot.Count {
		c.t.Fatalf("redistest: slot %d is out of range 0 to 16383", slot)
	}
	var err error
	c.group.Hold(func() { err = f(c.group.Map()) })
	if err != nil {
		c.t.Fatalf("redistest: %v", err)
	}
}

// migrateKeys moves the keys for which chosen returns true from all other shards to node.
func (c *Cluster) migrateKeys(node int, chosen func(key string) bool) (err error) {
	to := c.nodes[node].newAdminClient(context.Background())
	defer to.close()
	for shard := 0; shard < c.shards && err == nil; shard++ {
		if shard != node%c.shards {
			err = c.nodes[shard].migrateTo(to, chosen)
		}
	}
	return err
}

func (s *Server) migrateTo(to *adminClient, chosen func(key string) bool) error {
	from := s.newAdminClient(context.Background())
	defer from.close()
	keys, err := from.do("KEYS", "*")
	for _, k := range keys.Items {
		if err == nil && chosen(k.Text) {
			err = migrateKey(from, to, k.Text)
		}
	}
	return err
}

// migrateKey moves key and its expiration time between two nodes with DUMP and RESTORE. It does nothing if the key
// has expired meanwhile.
func migrateKey(from, to *adminClient, key string) error {
	deadline, err := from.do("PEXPIRETIME", key)
	if err != nil {
		return err
	}
	if deadline.Text == "-1" {
		deadline.Text = "0"
	}
	payload, err := from.do("DUMP", key)
	if err != nil || payload.Null {
		return err
	}
	if _, err = to.do("RESTORE", key, deadline.Text, payload.Text, "ABSTTL", "REPLACE"); err == nil {
		_, err = from.do("DEL", key)
	}
	return err
}
