package server

import (
	"bufio"
	"bytes"
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/sharding"
)

// The tests' keys b and c are in the first of two shards, and a and d in the second.
const (
	movedA   = "-MOVED 15495 127.0.0.1:1\r\n"
	flushAll = ">2\r\n$10\r\ninvalidate\r\n_\r\n"
)

var (
	unknownReply   = encodedError(engine.ErrUnknown)
	tryAgainReply  = encodedError(errLeaderChanged)
	crossSlotReply = encodedError(errCrossSlot)

	elsewhere = sharding.Route{Leader: 1}
	electing  = sharding.Route{Leader: hashslot.None}
)

func encodedError(err error) string { return "-" + command.ErrorText(err) + "\r\n" }

// fakeFork is the journal and the broker of a fork.
type fakeFork struct {
	engine.Journal
	eng, front *engine.Engine

	deposed atomic.Bool // AwaitCommit fails
	refuses atomic.Bool // Admit fails
	refused atomic.Int64
	rounds  atomic.Int64
	gate    sync.RWMutex // a test locks it to delay AwaitCommit

	mu   sync.Mutex
	held []pubsub.Message
}

func (f *fakeFork) MustWait(m engine.CommitPoint) bool { return m.Position != 0 || f.refuses.Load() }
func (f *fakeFork) Hub() *pubsub.Hub                   { return f.front.Hub() }
func (f *fakeFork) Notify(pubsub.Message)              {}

func (f *fakeFork) Admit(context.Context) error {
	if f.refuses.Load() {
		f.refused.Add(1)
		return engine.ErrNotLeader
	}
	return nil
}

func (f *fakeFork) Publish(m pubsub.Message) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	m.Channel, m.Payload = bytes.Clone(m.Channel), bytes.Clone(m.Payload)
	f.held = append(f.held, m)
	return f.Hub().CountReceivers(m)
}

func (f *fakeFork) AwaitCommit(_ context.Context, m engine.CommitPoint) error {
	f.rounds.Add(1)
	f.gate.RLock()
	defer f.gate.RUnlock()
	if f.deposed.Load() {
		return orElse(m.Wrote, engine.ErrUnknown, engine.ErrNotLeader)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.held {
		f.front.Publish(m)
	}
	f.held = nil
	return nil
}

// stall delays commits until resume is called or the test ends.
func (f *fakeFork) stall(t testing.TB) (resume func()) {
	f.gate.Lock()
	resume = sync.OnceFunc(f.gate.Unlock)
	t.Cleanup(resume)
	return resume
}

// fakeNode is the first of two nodes. The test changes its view.
type fakeNode struct {
	t       testing.TB
	srv     *Server
	addr    string
	front   *engine.Engine
	forks   []*fakeFork // the latest of each shard
	copies  []*engine.Engine
	other   *fakeNode // the second node, if it runs
	view    atomic.Pointer[sharding.View]
	changed chan struct{}
}

func (n *fakeNode) View() *sharding.View          { return n.view.Load() }
func (n *fakeNode) Copy(shard int) *engine.Engine { return n.copies[shard] }

func (n *fakeNode) Status() sharding.Status {
	return sharding.Status{Shards: []sharding.ShardStatus{{Members: []sharding.MemberStatus{{Voter: true}, {Voter: true}, {Voter: true}, {}}}}}
}

// newFakeNode returns a node that leads all shards. Its server does not listen.
func newFakeNode(t testing.TB, shards int, o Options) *fakeNode {
	n := &fakeNode{t: t, front: engine.New(engine.Options{Databases: 1}), forks: make([]*fakeFork, shards), changed: make(chan struct{})}
	n.view.Store(&sharding.View{Shards: make([]sharding.Route, shards), Nodes: []hashslot.Node{
		{ID: strings.Repeat("a", 40), Host: "127.0.0.1", Port: 2, Primary: hashslot.None},
		{ID: strings.Repeat("b", 40), Host: "127.0.0.1", Port: 1, Primary: hashslot.None},
	}})
	for shard := range shards {
		n.lead(shard)
		e := engine.New(engine.Options{Databases: 1, Replica: true})
		e.SetKeyFilter(noKeys)
		t.Cleanup(e.Close)
		n.copies = append(n.copies, e)
	}
	n.srv = NewSharded(n.front, n, o)
	require.NoError(t, n.srv.Start(n.dialOther))
	t.Cleanup(func() {
		require.NoError(t, n.srv.Close())
		for _, f := range n.forks {
			f.eng.Close()
		}
		n.front.Close()
		require.Zero(t, n.front.PeakMemory(), "no data may be written to the front engine")
		require.Empty(t, n.front.Libraries())
	})
	return n
}

func noKeys(int, []byte) bool { return false }

func (n *fakeNode) dialOther(context.Context, string, string) (net.Conn, error) {
	if n.other == nil {
		return nil, net.ErrClosed
	}
	c, _ := n.other.pipePeer()
	return c, nil
}

// startSharded serves a node that leads all shards, and returns a client of it.
func startSharded(t testing.TB, shards int, o Options) (*fakeNode, *peer) {
	n := newFakeNode(t, shards, o)
	n.addr = serve(t, n.srv)
	return n, dial(t, n.addr)
}

// route publishes a new route of a shard, and then closes the shard's previous fork.
func (n *fakeNode) route(shard int, r sharding.Route) {
	v, changed := *n.View(), n.changed
	old := v.Shards[shard].Fork
	n.changed = make(chan struct{})
	v.Shards, v.Changed = slices.Clone(v.Shards), n.changed
	v.Shards[shard] = r
	n.view.Store(&v)
	close(changed)
	if old != nil {
		old.Close()
	}
}

// lead gives a shard a new fork with the data of the previous one.
func (n *fakeNode) lead(shard int) {
	n.route(shard, electing)
	parent := n.front
	if old := n.forks[shard]; old != nil {
		parent = old.eng
	}
	e := parent.Fork(n.front.Clock())
	f := &fakeFork{Journal: e.Tap(func(engine.Record) {}), eng: e, front: n.front}
	e.Lead(f, f, nil, nil)
	n.forks[shard] = f
	n.route(shard, sharding.Route{Fork: e})
}

// dialPeer returns a client that is connected through ServePeer.
func (n *fakeNode) dialPeer() *peer {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(n.t, err)
	defer func() { _ = l.Close() }()
	c := dial(n.t, l.Addr().String())
	nc, err := l.Accept()
	require.NoError(n.t, err)
	n.srv.ServePeer(nc)
	return c
}

// pipePeer is like dialPeer for use with package synctest.
func (n *fakeNode) pipePeer() (net.Conn, *bufio.Reader) {
	client, server := net.Pipe()
	n.srv.ServePeer(server)
	return client, bufio.NewReader(client)
}

// call sends a command and returns its reply in the notation of command scripts.
func (p *peer) call(words ...string) string {
	p.send(wireCommand(words...))
	return p.read()
}
