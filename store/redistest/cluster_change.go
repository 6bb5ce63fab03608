package redistest

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/cluster"
)

// BeginMove lets a slot begin to move to a shard. Its keys stay where they are; for others its owner answers ASK, and
// TRYAGAIN for some of each. Slot tells the slot of a key.
//
// Redis: CLUSTER SETSLOT IMPORTING, CLUSTER SETSLOT MIGRATING
func (c *Cluster) BeginMove(slot, shard int) {
	c.t.Helper()
	c.change(slot, func(m *cluster.Map) error {
		to := c.primaryIndex(shard)
		if owner := m.Owner(slot); owner == to || owner == cluster.None || m.Target(slot) != cluster.None {
			return fmt.Errorf("slot %d cannot begin to move to shard %d: it is there, moves already, or has no owner", slot, shard)
		}
		c.group.Set(m.Move(slot, to))
		return nil
	})
}

// MoveKey takes a key, if it exists, to where its slot is moving.
//
// Redis: MIGRATE
func (c *Cluster) MoveKey(key string) {
	c.t.Helper()
	slot := Slot(key)
	c.change(slot, func(m *cluster.Map) error {
		if m.Target(slot) == cluster.None {
			return fmt.Errorf("the slot of %q is not moving", key)
		}
		return c.migrateKeys(m.Target(slot), func(k string) bool { return k == key })
	})
}

// MoveSlot gives a slot and its keys to a shard, at once or as the end of BeginMove. The former owner answers MOVED, also to
// clients that wait for its keys, and ends subscriptions to its shard channels. O(keys of the cluster).
//
// Redis: MIGRATE, CLUSTER SETSLOT NODE
func (c *Cluster) MoveSlot(slot, shard int) {
	c.t.Helper()
	c.change(slot, func(m *cluster.Map) error {
		to := c.primaryIndex(shard)
		c.group.Set(m.Assign(to, cluster.Range{First: slot, Last: slot}))
		return c.migrateKeys(to, func(k string) bool { return Slot(k) == slot })
	})
}

// DropSlot leaves a slot without an owner until MoveSlot. Its keys are kept, and answered with CLUSTERDOWN; so are all
// others without ClusterOptions.PartialCoverage.
//
// Redis: CLUSTER DELSLOTS
func (c *Cluster) DropSlot(slot int) {
	c.t.Helper()
	c.change(slot, func(m *cluster.Map) error {
		c.group.Set(m.Assign(cluster.None, cluster.Range{First: slot, Last: slot}))
		return nil
	})
}

// LosePrimary takes the primary of a shard down, and lets a replica lead in its place, with every write. Up
// brings the lost one back as a replica.
func (c *Cluster) LosePrimary(shard int) {
	c.t.Helper()
	c.change(0, func(m *cluster.Map) error {
		old := c.primaryIndex(shard)
		for _, i := range m.Replicas(old) {
			if !m.Node(i).Failed {
				c.group.Set(m.Fail(old, true).Promote(i))
				return nil
			}
		}
		return fmt.Errorf("shard %d has no replica that could lead it; Down takes a whole shard down", shard)
	})
}

// Down takes all nodes of a shard down: their clients are cut off, and new ones refused. The other nodes answer CLUSTERDOWN;
// with ClusterOptions.PartialCoverage they go on, and still send clients there for its slots, as Redis does.
func (c *Cluster) Down(shard int) {
	c.t.Helper()
	c.fail(shard, true)
}

// Up brings back the nodes of a shard that are down, with its keys.
func (c *Cluster) Up(shard int) {
	c.t.Helper()
	c.fail(shard, false)
}

func (c *Cluster) fail(shard int, failed bool) {
	c.t.Helper()
	c.change(0, func(m *cluster.Map) error {
		head := c.primaryIndex(shard)
		for _, i := range append(m.Replicas(head), head) {
			m = m.Fail(i, failed)
		}
		c.group.Set(m)
		return nil
	})
}

// change checks a slot, and calls f between the commands of clients.
func (c *Cluster) change(slot int, f func(*cluster.Map) error) {
	c.t.Helper()
	if slot < 0 || slot >= cluster.Count {
		c.t.Fatalf("redistest: there is no slot %d", slot)
	}
	var err error
	if c.group.Hold(func() { err = f(c.group.Map()) }); err != nil {
		c.t.Fatalf("redistest: %v", err)
	}
}

// migrateKeys brings a node the chosen keys of all other shards.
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

// migrateKey moves a key with its deadline, unless that comes first.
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
