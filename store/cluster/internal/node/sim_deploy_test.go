package node

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

var deployments = []struct {
	name string
	run  func(*orchestrator)
}{
	{"rolling update", func(o *orchestrator) { o.roll(false) }},
	{"blue-green", (*orchestrator).blueGreen},
	{"scaling", (*orchestrator).scale},
	{"crashing release", (*orchestrator).crashingRelease},
}

// TestDeployments changes a loaded cluster as Kubernetes would. Each 16 consecutive seeds cover all deployments, with and
// without directories, and with and without a crash. To repeat a run, set RESIDE_SEED to its number and pass -runs 1.
func TestDeployments(t *testing.T) {
	first := testenv.Seed(t)
	for i := range uint64(cmp.Or(*runs, testenv.Long(testenv.Race(16, 160), testenv.Short(16, 2)))) {
		seed := first + i
		d, durable, crash := deployments[seed%4], seed/4%2 == 1, seed/8%2 == 1
		t.Run(fmt.Sprintf("%d %s durable=%t crash=%t", seed, d.name, durable, crash), func(t *testing.T) {
			t.Parallel()
			options := simOptions{
				durable: durable, nodes: 3 + int(seed%3), shards: 1 + int(seed%5)/2, everywhere: seed%7 == 0, replaceAfter: 10 * ElectionTimeout,
			}
			if durable {
				options.replaceAfter = 60 * ElectionTimeout // longer than the grace period, like the default
			}
			simulate(t, seed, options, func(s *sim) { deploy(s, d.run, crash) })
		})
	}
}

func deploy(s *sim, run func(*orchestrator), crash bool) {
	s.bootstrap()
	s.startLoad()
	s.exportTime = s.upTo(s.upTo(4*time.Second) + 1)
	o := &orchestrator{sim: s, pods: slices.Clone(s.machines), extraCrash: crash}
	crashed := !crash
	if crash {
		s.after(s.upTo(s.upTo(20*time.Second)+1), func() { o.crashAny(&crashed) })
	}
	run(o)
	s.await("the end of the deployment", func() bool { return crashed && len(s.machines) == len(o.pods) && countReady(o.pods) == len(o.pods) })
	s.do(incr)
	if o.crashes == 0 {
		s.requireNoUnknown()
	}
	s.loaded = false
	s.run(s.exportTime) // a snapshot for a terminated pod may still fail
	s.await("the replacement of terminated pods", func() bool { return s.find(func(m *machine) bool { return m.problems() != "" }) == nil })
	s.verify()
}

const gracePeriod = 30 * time.Second

// An orchestrator starts and terminates pods. It decides only by their readiness. A pod that crashes is restarted with
// its directory, and a pod that is terminated loses it.
type orchestrator struct {
	*sim
	pods       []*machine // not including those that are terminating
	extraCrash bool
	crashes    int
}

func countReady(pods []*machine) (count int) {
	for _, m := range pods {
		if m.Node != nil && m.Topology().Ready() {
			count++
		}
	}
	return count
}

// create adds pods, which start after a short time.
func (o *orchestrator) create(count int) (pods []*machine) {
	for range count {
		m := o.addMachine()
		o.after(o.upTo(time.Second), func() { o.start(m) })
		pods, o.pods = append(pods, m), append(o.pods, m)
	}
	return pods
}

func (o *orchestrator) start(m *machine) {
	if slices.Contains(o.pods, m) {
		m.start()
	}
}

// terminate sends SIGTERM to the pods. Each may first finish its own work.
func (o *orchestrator) terminate(pods ...*machine) {
	for _, m := range slices.Clone(pods) {
		is := func(other *machine) bool { return other == m }
		o.pods = slices.DeleteFunc(o.pods, is)
		o.after(o.upTo(o.upTo(3*time.Second)+1), func() {
			m.beginClose(func(err error) {
				require.NoError(o.t, err, "%s:\n%s", m.addr, o.sim)
				o.machines = slices.DeleteFunc(slices.Clone(o.machines), is)
			})
		})
		o.after(gracePeriod+time.Duration(o.shards*o.copies)*2*o.exportTime, func() {
			if m.Node != nil {
				o.t.Fatalf("%s has outlasted its grace period:\n%s", m.addr, o.sim)
			}
		})
	}
}

func (o *orchestrator) awaitReady(pods []*machine) {
	o.await("readiness", func() bool { return countReady(pods) == len(pods) })
}

// roll replaces all pods, and never lets fewer of them be ready. If the new ones crash, it stops after 20 seconds.
func (o *orchestrator) roll(crashing bool) {
	old, surge, created, start := slices.Clone(o.pods), 1+o.rng.IntN(3), 0, o.now
	o.rng.Shuffle(len(old), func(i, j int) { old[i], old[j] = old[j], old[i] })
	o.await("a rolling update", func() bool {
		if created < o.nodes && len(o.pods) < o.nodes+surge {
			created++
			if pods := o.create(1); crashing {
				o.crashLoop(pods[0], true)
			}
		}
		if len(old) > 0 && countReady(o.pods)-countReady(old[:1]) >= o.nodes {
			o.terminate(old[0])
			old = old[1:]
		} else if i := slices.IndexFunc(old, func(m *machine) bool { return m.Node == nil }); i >= 0 && countReady(o.pods) >= o.nodes {
			old[0], old[i] = old[i], old[0]
		}
		return len(old) == 0 && created == o.nodes || crashing && o.now-start > 20*time.Second
	})
}

func (o *orchestrator) blueGreen() {
	old := slices.Clone(o.pods)
	o.awaitReady(o.create(o.nodes))
	o.terminate(old...)
}

func (o *orchestrator) scale() {
	for _, size := range []int{8, 3, 3 + o.rng.IntN(6), 3 + o.rng.IntN(3)} {
		o.rng.Shuffle(len(o.pods), func(i, j int) { o.pods[i], o.pods[j] = o.pods[j], o.pods[i] })
		o.create(size - len(o.pods))
		o.terminate(o.pods[size:]...)
		o.awaitReady(o.pods)
		o.run(o.upTo(o.upTo(20*time.Second) + 1))
	}
}

// crashingRelease deploys pods that crash again and again, and then withdraws them.
func (o *orchestrator) crashingRelease() {
	if o.rng.IntN(3) == 0 {
		o.roll(true)
		o.blueGreen()
		return
	}
	// Beside the old pods, balancing alone must ensure that a majority survives.
	bad := o.create(o.nodes)
	for _, m := range bad {
		o.crashLoop(m, o.extraCrash)
	}
	o.run(20 * time.Second)
	o.terminate(bad...)
}

// crashLoop crashes a pod six seconds after each start. If spareMajority is set, that waits until a majority survives it.
func (o *orchestrator) crashLoop(m *machine, spareMajority bool) {
	if m.Node != nil && m.now >= 6*ElectionTimeout && (!spareMajority || o.majoritySurvives(m)) {
		o.crash(m)
	}
	if slices.Contains(o.machines, m) {
		o.after(simTick, func() { o.crashLoop(m, spareMajority) })
	}
}

// crashAny crashes a random pod that has a copy, as soon as a majority survives that.
func (o *orchestrator) crashAny(done *bool) {
	m := o.machines[o.rng.IntN(len(o.machines))]
	if *done = m.Node != nil && m.Topology().Copies() > 0 && o.majoritySurvives(m); *done {
		o.crash(m)
	} else {
		o.after(simTick/10, func() { o.crashAny(done) })
	}
}

func (o *orchestrator) crash(m *machine) {
	o.crashes++
	m.crash()
	o.after(o.upTo(5*time.Second), func() { o.start(m) })
}

// majoritySurvives reports whether, without the victim, a majority of every configuration that may be in force keeps
// running for long enough to notice.
func (o *orchestrator) majoritySurvives(victim *machine) bool {
	for shard := range o.shards {
		for _, voters := range o.electorates(shard) {
			surviving := slices.DeleteFunc(slices.Clone(voters), func(member uint64) bool {
				m := o.find(func(m *machine) bool { return m.id == protocol.NodeOf(member) })
				return m == nil || m == victim || m.stopAt != 0 && m.stopAt < o.now+2*simTick
			})
			if len(voters) > 0 && 2*len(surviving) <= len(voters) {
				return false
			}
		}
	}
	return true
}

// electorates returns the sets of voters that the members of a shard use, or will use once their logs are committed.
func (s *sim) electorates(shard int) (sets [][]uint64) {
	for _, m := range s.running() {
		if len(m.groups) == 0 {
			continue
		}
		g := m.groups[shard]
		next := slices.Clone(g.config.GetVoters())
		for _, e := range g.log.unapplied() {
			if cc := new(pb.ConfChangeV2); e.GetType() == pb.EntryConfChangeV2 && proto.Unmarshal(e.GetData(), cc) == nil {
				for _, c := range cc.GetChanges() {
					next = slices.DeleteFunc(next, func(id uint64) bool { return id == c.GetNodeId() })
					if c.GetType() == pb.ConfChangeAddNode {
						next = append(next, c.GetNodeId())
					}
				}
			}
		}
		sets = append(sets, g.config.GetVoters(), g.config.GetVotersOutgoing(), next)
	}
	return sets
}
