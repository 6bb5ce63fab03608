package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/history"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// This file simulates machines and their network. One goroutine runs all ticks, deliveries and background tasks in an
// order that follows from the seed. Only client calls have goroutines, and synctest.Wait lets them run until they block.

const simTick = 100 * time.Millisecond

type simOptions struct {
	nodes, shards, copies int
	durable, everywhere   bool
	autoRecover           bool
	replaceAfter          Ticks
	diskSize              int64 // 0 for no limit
	checkpointBytes       int64
	size                  int // 0 for a majority of nodes, and at least three if there are that many
}

type sim struct {
	simOptions
	t        *testing.T
	rng      *rand.Rand
	now      time.Duration
	events   []simEvent // the next one is last
	machines []*machine
	added    int // the number of machines that have ever existed
	trace    hash.Hash64

	exportTime time.Duration // how long it takes to send or save a snapshot
	inTask     bool

	loss   float64 // the probability that a frame is lost, and that it is duplicated or delayed
	cut    map[[2]*machine]bool
	filter func(from, to *machine, m *protocol.Message) bool // reports false to drop the frame; may be nil

	digests  map[[4]uint64]engine.Digest // by cluster, shard, epoch and index
	warnings *warnings                   // nil unless the test has called recordWarnings
	workload
}

type simEvent struct {
	at  time.Duration
	run func()
}

// A machine has an address and perhaps a disk, and runs one process at a time.
type machine struct {
	sim     *sim
	addr    string
	seeds   []string // nil for all machines
	mem     *vfstest.Mem
	faults  *vfstest.Faults
	skew    time.Duration
	paused  bool
	full    bool
	slow    time.Duration // an additional delay of background tasks
	gaps    int
	mayFail bool

	durable, nonVoter bool
	maxLevel          uint64
	loadBackup        func(context.Context, []*engine.Engine) error
	dialError         error         // the result of connecting to the machine while it runs no node, or nil for errUnreachable
	stopAt            time.Duration // when a closing node plans to stop, or 0

	*Node // nil while the machine is down
}

// simulate runs a test with stopped machines, and checks the history of its calls. It returns a hash of all frames.
func simulate(t *testing.T, seed uint64, o simOptions, test func(*sim)) (trace uint64) {
	o.nodes, o.shards, o.copies = cmp.Or(o.nodes, 3), cmp.Or(o.shards, 1), cmp.Or(o.copies, 3)
	o.size = cmp.Or(o.size, max(o.nodes/2+1, min(o.nodes, 3)))
	o.replaceAfter = cmp.Or(o.replaceAfter, 3*ElectionTimeout)
	s := &sim{simOptions: o, rng: rand.New(rand.NewPCG(seed, 0)), trace: fnv.New64(), cut: map[[2]*machine]bool{}}
	s.digests = map[[4]uint64]engine.Digest{}
	synctest.Test(t, func(t *testing.T) {
		s.t = t
		defer s.each((*machine).crash)
		for range o.nodes {
			s.addMachine()
		}
		test(s)
	})
	require.NoError(t, history.Check(s.history))
	return s.trace.Sum64()
}

func (s *sim) addMachine() *machine {
	m := &machine{sim: s, addr: fmt.Sprintf("node%d:1", s.added), mem: vfstest.NewMem(), durable: s.durable, maxLevel: 1}
	s.machines, s.added = append(s.machines, m), s.added+1
	return m
}

func (s *sim) each(f func(*machine)) {
	for _, m := range s.machines {
		f(m)
	}
}

func (s *sim) running() []*machine {
	return slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m.Node == nil })
}

func (s *sim) find(match func(*machine) bool) *machine {
	if i := slices.IndexFunc(s.machines, func(m *machine) bool { return m.Node != nil && match(m) }); i >= 0 {
		return s.machines[i]
	}
	return nil
}

func (s *sim) upTo(d time.Duration) time.Duration { return time.Duration(s.rng.Int64N(int64(d))) }

func (s *sim) after(d time.Duration, run func()) {
	i, _ := slices.BinarySearchFunc(s.events, s.now+d, func(e simEvent, at time.Duration) int { return cmp.Compare(at, e.at) })
	s.events = slices.Insert(s.events, i, simEvent{s.now + d, run})
}

// run advances the time by d.
func (s *sim) run(d time.Duration) {
	done := false
	for s.after(d, func() { done = true }); !done; {
		e := s.events[len(s.events)-1]
		s.events, s.now = s.events[:len(s.events)-1], e.at
		e.run()
		s.collect()
		s.each((*machine).process)
	}
}

// await runs until ok returns true.
func (s *sim) await(goal string, ok func() bool) {
	s.t.Helper()
	for deadline := s.now + 3*time.Minute; !ok(); s.run(simTick / 10) {
		if s.now > deadline {
			s.t.Fatalf("timeout waiting for %s:\n%s", goal, s)
		}
	}
}

// settle runs until all nodes find the cluster complete and balanced.
func (s *sim) settle() {
	s.t.Helper()
	s.run(2 * time.Second)
	s.await("a settled cluster", func() bool {
		return s.find(func(m *machine) bool { return m.now-m.Topology().unsettled < 2*ElectionTimeout }) == nil
	})
}

func (s *sim) bootstrap() {
	s.t.Helper()
	s.each((*machine).start)
	s.settle()
}

func (s *sim) String() string {
	var b strings.Builder
	for _, m := range s.running() {
		fmt.Fprintf(&b, "%s %v %v %v ready=%t %v\n", m.addr, m.id, m.identity.Phase, m.state, m.Topology().Ready(), m.Status().Problems)
		for _, g := range m.groups {
			fmt.Fprintf(&b, "\t%x %v %+v last %v applied %v %x\n", g.member, g.raft.BasicStatus().RaftState, g.state, g.last, g.applied,
				[][]uint64{g.config.GetVoters(), g.config.GetVotersOutgoing(), g.config.GetLearners()})
		}
	}
	return b.String()
}

// isolate cuts all links between the given machines and the others.
func (s *sim) isolate(side ...*machine) {
	for _, a := range side {
		s.each(func(b *machine) {
			s.cut[[2]*machine{a, b}], s.cut[[2]*machine{b, a}] = !slices.Contains(side, b), !slices.Contains(side, b)
		})
	}
}

// A process is the clock, the scheduler and the network of one run of a node.
type process struct {
	*machine
	node *Node
}

func (s *sim) replacementDelay(durable bool) Ticks {
	if s.durable && !durable {
		return min(s.replaceAfter, 10*ElectionTimeout)
	}
	return s.replaceAfter
}

func (m *machine) start() {
	if m.Node != nil {
		return
	}
	s, p := m.sim, &process{machine: m}
	cfg := Config{
		Addr: m.addr, Size: s.size, Shards: s.shards, Copies: s.copies, Everywhere: s.everywhere,
		ReplaceAfter: s.replacementDelay, RetainBytes: 3000, CheckpointBytes: cmp.Or(s.checkpointBytes, 4000),
		Front:   engine.New(engine.Options{Databases: 1, Stripes: 1, Clock: p, Log: s.newLog()}),
		Network: p, Go: p.spawn, LoadBackup: m.loadBackup,
		Rand: rand.New(rand.NewPCG(s.rng.Uint64(), 0)), OnGap: func() { m.gaps++ },
		NonVoter: m.nonVoter, AutoRecover: s.autoRecover, MaxLevel: m.maxLevel, HandoverTimeout: 20 * ElectionTimeout,
	}
	var stored disk.Contents
	var err error
	m.setFull(m.full)
	if m.faults = vfstest.NewFaults(m.mem); m.durable {
		cfg.Dir, stored, err = disk.Open(s.t.Context(), m.faults, disk.Options{SegmentSize: cfg.CheckpointBytes / 2})
		require.NoError(s.t, err)
	}
	p.node, err = New(s.t.Context(), cfg, stored)
	require.NoError(s.t, err)
	m.Node, m.paused, m.stopAt = p.node, false, 0
	p.schedule(s.upTo(simTick), p.tick)
}

// setFull fills the rest of the disk, as another program could, or frees that space.
func (m *machine) setFull(full bool) {
	if m.full = full; full {
		m.mem.SetLimit(1)
	} else {
		m.mem.SetLimit(m.sim.diskSize)
	}
}

// crash cuts the power.
func (m *machine) crash() {
	if n := m.Node; n != nil {
		m.Node, m.mem = nil, m.mem.Crash(m.sim.rng)
		n.Stop()
		n.Process() // fails the calls in progress; its frames are not sent
	}
}

// wipe crashes the machine and loses its disk.
func (m *machine) wipe() {
	m.crash()
	m.mem, m.full = vfstest.NewMem(), false
}

// beginClose stops the node as the Close method of package cluster does, and passes the result to done. If the node
// crashes first, the result is nil.
func (m *machine) beginClose(done func(error)) {
	s, n, state := m.sim, m.Node, protocol.Leaving
	if m.durable {
		state = protocol.Closing
	}
	if n != nil {
		n.SetState(state)
	}
	var poll func()
	poll = func() {
		switch {
		case n == nil || m.Node != n:
			done(nil)
			return
		case !n.Topology().MayStop():
		case m.stopAt == 0 && n.Topology().Others() == 0:
			m.stopAt = s.now // there is no node to redirect calls to
		case m.stopAt == 0:
			m.stopAt = s.now + 2*simTick + s.upTo(s.upTo(2*time.Second)+1)
		case s.now >= m.stopAt:
			err := n.CheckHandover(n.Topology())
			n.Stop()
			n.Process()
			m.crash()
			done(err)
			return
		}
		s.after(simTick/10, poll)
	}
	poll()
}

// close closes the machines concurrently, and returns their errors.
func (s *sim) close(machines ...*machine) error {
	s.t.Helper()
	var errs []error
	for _, m := range machines {
		m.beginClose(func(err error) { errs = append(errs, err) })
	}
	s.await("a handover", func() bool { return len(errs) == len(machines) })
	return errors.Join(errs...)
}

func (m *machine) close() { require.NoError(m.sim.t, m.sim.close(m)) }

func (m *machine) process() {
	for m.Node != nil && !m.paused && len(m.wake) > 0 {
		<-m.wake
		if !m.Process() {
			// A node also stops if its disk fails while it is joining.
			require.True(m.sim.t, m.mayFail || m.identity.Phase != protocol.Active, "%v", m.Status().Problems)
			m.crash()
		}
		m.sim.collect()
	}
}

// schedule calls f after d, or later if the process is paused, or never if it ends.
func (p *process) schedule(d time.Duration, f func()) {
	p.sim.after(d, func() {
		switch {
		case p.Node != p.node:
		case p.paused:
			p.schedule(p.sim.upTo(simTick), f)
		default:
			f()
		}
	})
}

func (p *process) spawn(task func()) {
	s, delay := p.sim, p.slow+p.sim.delay()
	if s.inTask { // only an export begins in another task
		delay += s.exportTime
	}
	p.schedule(delay, func() {
		s.inTask = true
		task()
		s.inTask = false
	})
}

func (s *sim) delay() time.Duration {
	switch {
	case s.loss == 0:
		return time.Millisecond
	case s.rng.Float64() < s.loss:
		return s.upTo(s.upTo(2*time.Second) + 1)
	}
	return s.upTo(5 * time.Millisecond)
}

func (p *process) tick() {
	if p.node.Tick(); p.node.now%5 == 0 {
		p.compareCopies()
	}
	p.schedule(simTick, p.tick)
}

// compareCopies checks that copies with equal indexes have equal data.
func (m *machine) compareCopies() {
	s := m.sim
	for _, g := range m.groups {
		at := [4]uint64{m.identity.Cluster.ID, uint64(g.shard), g.epoch, g.applied.index}
		if g.suspended() || g.applied.index == 0 {
			continue
		}
		g.data.submit(func() error {
			if snap, err := g.data.eng.TrySnapshot(); err == nil {
				defer snap.Close()
				digest, err := snap.Digest(s.t.Context())
				if want, ok := s.digests[at]; err != nil || ok && digest != want {
					s.t.Fatalf("copies differ at cluster, shard, epoch and index %v (%v):\n%s", at, err, s)
				}
				s.digests[at] = digest
			}
			return nil
		})
	}
}

func (p *process) Now() time.Time { return time.Unix(1e9, 0).Add(p.sim.now + p.skew) }

type simTimer struct{ over bool }

func (t *simTimer) Stop() (stopped bool) {
	stopped, t.over = !t.over, true
	return stopped
}

func (p *process) AfterFunc(d time.Duration, f func()) clocks.Timer {
	t := new(simTimer)
	p.schedule(max(d, 0), func() {
		if t.Stop() {
			f()
		}
	})
	return t
}

func (p *process) Seeds() (addrs []string, err error) {
	if p.seeds != nil {
		return p.seeds, nil
	}
	p.sim.each(func(m *machine) { addrs = append(addrs, m.addr) })
	return addrs, nil
}

func (*process) SetAddrs([]string) {}

var errUnreachable = errors.New("unreachable")

// reach returns the matching machine, or nil if the process cannot send to it.
func (p *process) reach(match func(*machine) bool) *machine {
	if to := p.sim.find(match); p.Node == p.node && !p.sim.cut[[2]*machine{p.machine, to}] {
		return to
	}
	return nil
}

func (p *process) Probe(addr string) transport.Probe {
	if to := p.reach(func(m *machine) bool { return m.addr == addr }); to != nil {
		return transport.Probe{Addr: addr, Node: uint64(to.id)}
	}
	for _, m := range p.sim.machines {
		if m.addr == addr && m.dialError != nil {
			return transport.Probe{Addr: addr, Err: m.dialError}
		}
	}
	return transport.Probe{Addr: addr, Err: errUnreachable}
}

func (p *process) Send(id uint64, _ transport.Lane, frame []byte) bool {
	s, to := p.sim, p.reach(func(m *machine) bool { return uint64(m.id) == id })
	if to == nil {
		return s.rng.IntN(2) == 0 // the sender does not always notice
	}
	s.trace.Write(frame)
	pass := s.rng.Float64() >= s.loss
	err := protocol.Decode(p.id, frame, func(_ protocol.Header, m *protocol.Message) {
		pass = (s.filter == nil || s.filter(p.machine, to, m)) && pass
	})
	if err != nil {
		s.t.Fatalf("frame %x: %v", frame, err)
	}
	for ; pass; pass = s.rng.Float64() < s.loss {
		frame := bytes.Clone(frame)
		s.after(s.delay(), func() {
			if to.Node != nil { // even if it is another node by now
				to.Receive(p.node.id, frame)
			}
		})
	}
	return true
}

func (p *process) SendShared(id uint64, lane transport.Lane, head, tail []byte) bool {
	return p.Send(id, lane, slices.Concat(head, tail))
}

func (p *process) SendSnapshot(addr string, write func(io.Writer) error) error {
	s, to := p.sim, p.reach(func(m *machine) bool { return m.addr == addr && !m.paused })
	var stream bytes.Buffer
	if err := write(&stream); err != nil || to == nil {
		return cmp.Or(err, errUnreachable)
	}
	switch chance := s.rng.Float64(); {
	case chance < s.loss:
		stream.Truncate(min(s.rng.IntN(300), stream.Len()-1))
	case chance < 2*s.loss: // the sender times out, and the snapshot arrives later
		s.after(s.upTo(5*time.Second), func() {
			if to.Node != nil {
				_ = to.ReceiveSnapshot(p.node.id, &stream)
			}
		})
		return errUnreachable
	}
	return to.ReceiveSnapshot(p.id, &stream)
}
