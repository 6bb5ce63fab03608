//go:build linux

package cluster

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/history"
	"github.com/residedb/reside/internal/test/testenv"
)

var rounds = flag.Int("rounds", 16, "total number of faults in TestChaos")

// chaosTimeout is the election timeout in TestChaos.
const chaosTimeout = 200 * time.Millisecond

// TestChaos injects one fault per round while all nodes make calls. The calls must be linearizable, every node must
// make progress after each fault, and the copies must be equal in the end.
func TestChaos(t *testing.T) {
	t.Parallel()
	t.Run("memory", func(t *testing.T) { testChaos(t, layout{Config: Config{Shards: 1}}, (*rounds+1)/2) })
	t.Run("disk", func(t *testing.T) { testChaos(t, layout{Config: Config{Shards: 4}, disk: true, spares: 1}, *rounds/2) })
}

type chaos struct {
	*fleet
	rec *recorder
	rng *rand.Rand
}

// A fault disturbs the node with the given index. When it returns, all nodes that it has not killed are reachable.
type fault struct {
	name   string
	inject func(victim int)
}

func testChaos(t *testing.T, l layout, rounds int) {
	t.Parallel()
	l.Faults, l.Timeout, l.ReplaceAfter = true, chaosTimeout, 4*chaosTimeout // long faults cause moves
	seed := testenv.Seed(t)
	rec := newRecorder(t, seed) // first, so that its cleanup runs after the processes have ended
	c := &chaos{fleet: startFleet(t, l), rec: rec, rng: rand.New(rand.NewPCG(seed, 0))}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	c.repair(ctx)
	faults, counts := c.faults(), map[string]int{}
	rounds = testenv.Short(rounds, min(rounds, len(faults))) // each kind of fault once
	for round := 0; round < rounds && !t.Failed(); round++ {
		if round%len(faults) == 0 {
			c.rng.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
		}
		fault, victim := faults[round%len(faults)], c.rng.IntN(len(c.nodes))
		if c.rng.IntN(3) > 0 {
			victim = c.leader(c.rng.IntN(c.Shards))
		}
		fmt.Fprintf(&c.log, "round %d: %s of %s\n", round, fault.name, c.addrs[victim])
		counts[fault.name]++
		fault.inject(victim)
		c.repair(ctx)
	}
	stop()
	rec.tasks.Wait()
	t.Logf("faults: %v", counts)
	t.Logf("calls: %d succeeded, %d unknown, %d without effect", len(rec.ops)-rec.unknown, rec.unknown, rec.failed)
	c.compareCopies()
	require.NoError(t, history.Check(rec.ops))
}

// repair restarts the killed nodes, and waits until the cluster can tolerate the next fault.
func (c *chaos) repair(ctx context.Context) {
	c.start()
	for _, p := range c.nodes {
		c.rec.attach(ctx, p)
	}
	c.rec.setReadOnly(false, c.nodes...)
	c.rec.awaitProgress(c.nodes)
	c.await(c.healthy)
}

func (c *chaos) faults() []fault {
	faults := []fault{
		{"kill", c.crash},
		{"stop", c.suspend},
		{"partition", func(i int) { c.partition(i, true, true) }},
		{"inbound partition", func(i int) { c.partition(i, true, false) }},
		{"outbound partition", func(i int) { c.partition(i, false, true) }},
		{"clock jump", c.jumpClock},
	}
	if c.disk {
		faults = append(faults, fault{"kill all", func(int) { kill(c.nodes...) }}, fault{"lost disk", c.loseDisk})
	}
	return faults
}

// hold waits for a random time, which may be too short for an election or long enough for a replacement.
func (c *chaos) hold() { holdUpTo(c.rng, 6*chaosTimeout) }

// holdUpTo waits for a random time, to vary the timing of a fault.
func holdUpTo(rng *rand.Rand, d time.Duration) { time.Sleep(time.Duration(rng.Int64N(int64(d)))) }

func (c *chaos) others(i int) []*process { return slices.Delete(slices.Clone(c.nodes), i, i+1) }

func (c *chaos) crash(i int) {
	kill(c.nodes[i])
	c.hold()
}

func (c *chaos) loseDisk(i int) {
	c.crash(i)
	require.NoError(c.t, os.RemoveAll(c.dirs[i]))
}

// jumpClock sets the node's clock up to a day ahead or behind, where it stays during later faults.
func (c *chaos) jumpClock(i int) {
	c.nodes[i].must("SetClock", time.Duration(c.rng.IntN(49)-24)*time.Hour, nil)
	c.hold()
}

func (c *chaos) suspend(i int) {
	c.isolate(i, func() { c.nodes[i].signal(syscall.SIGSTOP) })
	c.nodes[i].signal(syscall.SIGCONT)
}

// partition temporarily blocks the inbound traffic of a node, its outbound traffic, or both.
func (c *chaos) partition(i int, inbound, outbound bool) {
	var victim, others Blocked
	if inbound {
		victim.From, others.To = c.addrs, c.addrs[i:i+1]
	}
	if outbound {
		victim.To, others.From = c.addrs, c.addrs[i:i+1]
	}
	c.isolate(i, func() {
		c.nodes[i].must("Partition", victim, nil)
		for _, p := range c.others(i) {
			p.must("Partition", others, nil)
		}
	})
	for _, p := range c.nodes {
		p.must("Partition", Blocked{}, nil)
	}
}

// isolate calls disconnect, and returns when the node should be reconnected. In half of the cases the node gets only
// reads, because a write in flight would delay them and so hide a stale one. The other nodes must then make progress.
func (c *chaos) isolate(i int, disconnect func()) {
	if c.rng.IntN(2) == 0 {
		c.rec.stopWrites(c.nodes)
		disconnect()
		c.rec.setReadOnly(false, c.others(i)...)
		c.rec.awaitProgress(c.others(i))
		c.rec.probe(c.nodes[i])
	} else {
		disconnect()
	}
	c.hold()
}

// compareCopies adds a final read of every key to the history, and waits until each node's copy has the same value.
func (c *chaos) compareCopies() {
	reads := map[history.Call]bool{}
	for _, op := range c.rec.ops {
		reads[op.Read()] = true
	}
	for read := range reads {
		eventually(c.t, func() error {
			want := c.rec.run(c.nodes[0], read, hangTimeout)
			for _, p := range c.nodes {
				var got Reply
				p.must("Run", Request{Call: read, Timeout: hangTimeout, Local: true}, &got)
				if got != want || got.Err != "" {
					return fmt.Errorf("key %s is %+v on node %s, but %+v on the leader", read.Key, got, p.id, want)
				}
			}
			return nil
		})
	}
	c.t.Logf("compared %d keys", len(reads))
}
