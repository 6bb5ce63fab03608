package interop

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

var (
	operatorSeeds = flag.Int("operator-seeds", testenv.Long(12, 2), "how many sequences TestOperatorActions runs")
	operatorSteps = flag.Int("operator-steps", testenv.Long(20, 4), "how many steps each sequence has")
)

// A verb is something that an operator does to a node.
type verb string

const (
	restart  verb = "restart"  // stop cleanly if it runs, and start
	crash    verb = "crash"    // kill and start
	kill     verb = "kill"     // kill and leave down
	wipe     verb = "wipe"     // kill, delete the data and start
	detach   verb = "detach"   // REPLICAOF NO ONE
	reattach verb = "reattach" // REPLICAOF the primary
	promote  verb = "promote"  // make it the primary of all running nodes
)

type action struct {
	verb verb
	node int
}

// A step is a series of actions, each followed by a write to its node. After them sentinel repairs the group.
type step struct {
	actions []action
	fresh   bool // sentinel has forgotten the replicas
}

// TestOperatorActions applies the same operator actions to a group of Reside and a group of Redis. Reside must keep
// every write that Redis keeps and accept writes whenever Redis does, except where its guard protects a replica from a
// node that came back without its data.
func TestOperatorActions(t *testing.T) {
	testenv.SkipShort(t, "starts and kills many processes")
	t.Parallel()
	program := filepath.Join(t.TempDir(), "reside")
	out, err := exec.Command("go", testenv.GoArgs("build", "-o", program, "../../../store/cmd/reside")...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	run := func(name string, storages []storage, steps []step) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newComparison(t, program, storages)
			for _, s := range steps {
				c.step(s)
			}
		})
	}
	run("stray replica, then empty primary", []storage{appendOnly, noStorage, appendOnly}, []step{
		{actions: []action{{detach, 2}}},
		{actions: []action{{kill, 2}, {kill, 1}, {wipe, 0}, {restart, 1}, {restart, 2}}, fresh: true},
	})
	run("two stray primaries", []storage{appendOnly, appendOnly, appendOnly}, []step{
		{actions: []action{{detach, 1}, {detach, 2}, {kill, 0}}},
	})
	first := testenv.Seed(t)
	for n := range uint64(*operatorSeeds) {
		storages, steps := drawSteps(rand.New(rand.NewPCG(first+n, 0)))
		run(fmt.Sprint("seed ", first+n), storages, steps)
	}
}

func drawSteps(rng *rand.Rand) (storages []storage, steps []step) {
	for range 3 {
		storages = append(storages, []storage{noStorage, snapshotsOnly, appendOnly, appendOnly}[rng.IntN(4)])
	}
	verbs := []verb{restart, restart, crash, crash, kill, wipe, detach, reattach, promote}
	for range *operatorSteps {
		s := step{fresh: rng.IntN(2) == 0}
		for range 1 + rng.IntN(4) {
			s.actions = append(s.actions, action{verbs[rng.IntN(len(verbs))], rng.IntN(3)})
		}
		steps = append(steps, s)
	}
	return storages, steps
}

// A comparison drives both fleets, and models when Reside's guard may and must hold.
type comparison struct {
	t             *testing.T
	reside, redis *fleet
	models        map[*member]*model // of Reside's nodes
	writes        int
	excused       []string // writes that the guard refused or gave up, or that a tie discarded
}

type model struct {
	suspect  bool     // the node may have lost data at a start, and has not been promoted since
	accepted []string // the writes that it has accepted as a suspect
	source   *member  // the node that it last synced with, unless it was promoted or pointed elsewhere since
	keeps    []string // the writes that it must not lose to its source
}

func newComparison(t *testing.T, program string, storages []storage) *comparison {
	t.Logf("storages: %q", storages)
	c := &comparison{t: t, models: map[*member]*model{}}
	c.reside = startFleet(t, []string{program, "serve"}, storages)
	c.redis = startFleet(t, []string{oracle.LookPath(t, "redis-server")}, storages)
	for _, n := range c.reside.nodes {
		c.models[n] = new(model)
	}
	c.link()
	c.write(0)
	return c
}

func (c *comparison) fleets() []*fleet { return []*fleet{c.reside, c.redis} }

func (c *comparison) step(s step) {
	for _, a := range s.actions {
		c.t.Logf("%s node%d", a.verb, a.node)
		c.act(a)
		if c.link() {
			break // the groups differ until sentinel has failed over
		}
		if a.verb != kill {
			c.write(a.node)
		}
	}
	before := c.reside.primary
	held := before.guardActive()
	strays := c.redis.strayPrimaries()
	c.settle(s.fresh)
	c.excuseTie(strays)
	if c.reside.primary != before {
		c.promoted(c.reside.primary)
	}
	c.compare(before, held)
	c.align()
	for _, f := range c.fleets() {
		if f.primary.running && f.primary.storage == snapshotsOnly {
			f.primary.do("SAVE")
		}
	}
	c.write(slices.Index(c.reside.nodes, c.reside.primary))
}

func (c *comparison) act(a action) {
	n := c.reside.nodes[a.node]
	m := c.models[n]
	if !n.running && a.verb != restart && a.verb != crash && a.verb != wipe {
		return
	}
	switch a.verb {
	case restart, crash, kill, wipe:
		if a.verb == wipe || n.storage == noStorage {
			m.suspect, m.source, m.keeps = true, nil, nil
		}
		m.suspect = m.suspect || n.storage == snapshotsOnly && a.verb != restart
	case detach:
		c.promoted(n)
	case reattach:
		c.pointed(n, c.reside.primary)
	case promote:
		c.promoted(n)
		for _, other := range c.reside.running() {
			c.pointed(other, n)
		}
	}
	for _, f := range c.fleets() {
		f.act(a)
	}
}

func (f *fleet) act(a action) {
	switch n := f.nodes[a.node]; a.verb {
	case restart, crash, kill, wipe:
		if n.running && a.verb == restart {
			f.stop(n, syscall.SIGTERM)
		} else if n.running {
			f.stop(n, syscall.SIGKILL)
		}
		if a.verb == wipe {
			f.wipe(n)
		}
		if a.verb != kill {
			f.start(n)
		}
	case detach:
		n.follow(nil)
	case reattach:
		if n != f.primary {
			n.follow(f.primary)
		}
	case promote:
		f.promote(n)
	}
}

// promoted records a promotion, which also gives up the writes that the node's replicas have and it lacks.
func (c *comparison) promoted(n *member) {
	*c.models[n] = model{}
	for _, m := range c.models {
		if m.source == n {
			m.keeps = nil
		}
	}
}

func (c *comparison) pointed(n, to *member) {
	if m := c.models[n]; n != to && m.source != to {
		m.source, m.keeps = nil, nil
	}
}

// link waits for the replicas to sync, checks the data-loss guard against the model, and reports whether the guard
// is active on any node.
func (c *comparison) link() (holds bool) {
	await("the replicas sync", (*fleet).linked, c.fleets()...)
	for _, n := range c.reside.running() {
		m, p := c.models[n], c.reside.upstream(n)
		if n.guardActive() {
			holds = true
			c.checkHold(n)
			continue
		}
		if p != nil && p == m.source && p.running && c.reside.upstream(p) == nil {
			require.Subset(c.t, n.keys(), m.keeps, "%s was overwritten\n%s", n.name, c.reside)
		}
		if p != nil && c.reside.serves(p) {
			m.source, m.keeps = p, nil
			if c.reside.upstream(p) == nil {
				m.keeps = n.keys()
			}
		}
	}
	for _, f := range c.fleets() { // a full sync saves too, and the servers differ in when they need one
		for _, n := range f.running() {
			if n.storage == snapshotsOnly && f.upstream(n) != nil {
				n.do("SAVE")
			}
		}
	}
	return holds
}

func (c *comparison) checkHold(n *member) {
	c.t.Logf("the guard holds on %s", n.name)
	witness := slices.ContainsFunc(c.reside.nodes, func(r *member) bool { return c.models[r].source == n })
	require.True(c.t, c.models[n].suspect && witness, "the guard blocks %s, which has lost no data\n%s", n.name, c.reside)
	c.excused = append(c.excused, c.models[n].accepted...)
}

// write writes a new key to a node of each fleet.
func (c *comparison) write(node int) {
	n := c.reside.nodes[node]
	if !n.running {
		return
	}
	c.writes++
	key := fmt.Sprintf("write%03d", c.writes)
	got, want := n.do("SET", key, "1"), c.redis.nodes[node].do("SET", key, "1")
	if want.Text == "OK" {
		require.Equal(c.t, "OK", got.Text, "%s refuses a write that Redis accepts\n%s", n.name, c.reside)
	}
	if m := c.models[n]; m.suspect {
		m.accepted = append(m.accepted, key)
	}
	c.link()
}

// settle runs sentinel until both fleets have settled.
func (c *comparison) settle(fresh bool) {
	for _, f := range c.fleets() {
		discoverable := f.primary.running && !slices.ContainsFunc(f.running(), func(n *member) bool { return n != f.primary && f.upstream(n) != f.primary })
		f.startSentinel(fresh && discoverable)
	}
	await("sentinel repairs the group", (*fleet).settled, c.fleets()...)
	for _, f := range c.fleets() {
		f.stopSentinel()
	}
	c.t.Logf("settled: Reside's primary is %s, Redis's is %s", c.reside.primary.name, c.redis.primary.name)
}

// strayPrimaries returns the keys of each running primary that sentinel takes for a replica, by the node's name.
func (f *fleet) strayPrimaries() map[string][]string {
	strays := map[string][]string{}
	for _, n := range f.running() {
		if n != f.primary && f.upstream(n) == nil {
			strays[n.name] = n.keys()
		}
	}
	return strays
}

// excuseTie handles sentinels that have promoted different stray primaries. A primary reports no priority, so its
// random run ID decides. Reside must then keep only the writes that Redis would have kept after the same choice.
func (c *comparison) excuseTie(strays map[string][]string) {
	required, ok := strays[c.reside.primary.name]
	if !ok {
		return
	}
	for _, key := range strays[c.redis.primary.name] {
		if !slices.Contains(required, key) {
			c.excused = append(c.excused, key)
		}
	}
}

// compare checks the settled fleets against each other. The argument before is the primary that sentinel started
// with, and held reports whether its data-loss guard was active.
func (c *comparison) compare(before *member, held bool) {
	got, want := c.reside.primary, c.redis.primary
	if !want.healthy() {
		return
	}
	if want.name == before.name && !held {
		require.Equal(c.t, before.name, got.name, "Reside failed over and Redis did not\n%s", c.reside)
	}
	if !got.healthy() {
		require.Empty(c.t, want.keys(), "Reside has no primary, and Redis has one with data\n%s", c.reside)
		return
	}
	require.Subset(c.t, append(got.keys(), c.excused...), want.keys(), "Reside lost a write that Redis kept\n%s\n%s", c.reside, c.redis)
}

// align gives both fleets the same primary, so that the next actions mean the same to both.
func (c *comparison) align() {
	got, want := slices.Index(c.reside.nodes, c.reside.primary), slices.Index(c.redis.nodes, c.redis.primary)
	switch {
	case got == want:
	case c.reside.primary.healthy():
		c.redis.promote(c.redis.nodes[got])
	default:
		c.act(action{promote, want})
	}
	c.link()
}
