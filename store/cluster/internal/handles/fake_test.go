package handles

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/store"
)

// The routes of a shard that a fakeNode does not lead.
var (
	electing = sharding.Route{Leader: hashslot.None}
	down     = sharding.Route{Leader: hashslot.None, Down: "no majority"}
	silent   = sharding.Route{Leader: 1}
	dead     = sharding.Route{Leader: 2}
)

// A fakeNode has a real server, and views that the test controls. The second node in its views never replies, the
// third refuses connections, and the fourth is another address of the same server, behind a link with faults.
type fakeNode struct {
	store, local *store.Store

	front   *engine.Engine
	copies  []*engine.Engine
	forks   []*fakeFork // the latest of each shard
	view    atomic.Pointer[sharding.View]
	changed chan struct{}
	link    link
}

func (n *fakeNode) View() *sharding.View          { return n.view.Load() }
func (n *fakeNode) Copy(shard int) *engine.Engine { return n.copies[shard] }
func (n *fakeNode) Status() sharding.Status       { return sharding.Status{} }

// newNode returns a node that leads all shards. Of two shards, the first has the key b and the second the key a.
func newNode(t testing.TB, shards int, retryTimeout time.Duration) *fakeNode {
	n := &fakeNode{front: engine.New(engine.Options{Databases: 1}), forks: make([]*fakeFork, shards), changed: make(chan struct{})}
	n.view.Store(&sharding.View{Shards: make([]sharding.Route, shards), Nodes: []hashslot.Node{
		{ID: strings.Repeat("a", 40), Host: "self", Port: 1, Primary: hashslot.None},
		{ID: strings.Repeat("b", 40), Host: "silent", Port: 1, Primary: hashslot.None},
		{ID: strings.Repeat("c", 40), Host: "dead", Port: 1, Primary: hashslot.None},
		{ID: strings.Repeat("d", 40), Host: "linked", Port: 1, Primary: hashslot.None},
	}})
	for shard := range shards {
		n.copies = append(n.copies, engine.New(engine.Options{Databases: 1, Stripes: 4, Replica: true}))
		n.lead(shard)
	}
	srv := server.NewSharded(n.front, n, server.Options{})
	require.NoError(t, srv.Start(nil))
	n.store, n.local = New(Config{Node: n, RetryTimeout: retryTimeout, Dial: func(_ context.Context, _, to string) (net.Conn, error) {
		if to == "dead:1" {
			return nil, syscall.ECONNREFUSED
		}
		addr := &net.TCPAddr{IP: net.IPv6loopback}
		here, there := bufconn.New(bufconn.Options{Client: addr, Server: addr})
		switch to {
		case "self:1":
			srv.ServePeer(there)
		case "linked:1":
			srv.ServePeer(there)
			return linkConn{here, &n.link}, nil
		}
		return here, nil
	}})
	t.Cleanup(func() {
		_, _, _ = n.local.Close(), n.store.Close(), srv.Close()
		for shard, f := range n.forks {
			require.False(t, n.copies[shard].Closed())
			n.copies[shard].Close()
			f.eng.Close()
		}
		n.front.Close()
	})
	return n
}

// A link drops or delays requests.
type link struct {
	cut   atomic.Bool
	delay atomic.Int64 // in nanoseconds
}

type linkConn struct {
	net.Conn
	*link
}

func (c linkConn) Write(b []byte) (int, error) {
	switch delay := time.Duration(c.delay.Load()); {
	case c.cut.Load():
	case delay == 0:
		return c.Conn.Write(b)
	default:
		b := slices.Clone(b)
		time.AfterFunc(delay, func() { _, _ = c.Conn.Write(b) })
	}
	return len(b), nil
}

// useLink routes the calls of all shards through n.link.
func (n *fakeNode) useLink() {
	n.change(func(v *sharding.View) {
		for i := range v.Shards {
			v.Shards[i].Leader = 3
		}
	})
}

// failOver undoes useLink, and makes the node behind the link unreachable.
func (n *fakeNode) failOver() {
	n.change(func(v *sharding.View) {
		v.Nodes = v.Nodes[:3]
		for i := range v.Shards {
			v.Shards[i].Leader = 0
		}
	})
}

// change publishes a modified view.
func (n *fakeNode) change(modify func(*sharding.View)) {
	v, changed := *n.View(), n.changed
	n.changed = make(chan struct{})
	v.Shards, v.Changed = slices.Clone(v.Shards), n.changed
	modify(&v)
	n.view.Store(&v)
	close(changed)
}

// route publishes a new route of a shard, and then closes the shard's previous fork.
func (n *fakeNode) route(shard int, r sharding.Route) {
	if old := n.View().Shards[shard].Fork; old != nil {
		defer old.Close()
	}
	n.change(func(v *sharding.View) { v.Shards[shard] = r })
}

// lead gives a shard a new fork of its copy.
func (n *fakeNode) lead(shard int) {
	e := n.copies[shard].Fork(n.front.Clock())
	f := &fakeFork{Journal: e.Tap(func(engine.Record) {}), eng: e, committed: n.copies[shard], front: n.front}
	e.Lead(f, f, nil, nil)
	n.forks[shard] = f
	n.route(shard, sharding.Route{Fork: e})
}

// discard deletes the node's copy of a shard.
func (n *fakeNode) discard(shard int) {
	e := n.copies[shard]
	e.SetKeyFilter(func(int, []byte) bool { return false })
	must(0, e.SwapData(context.Background(), e.NewTemp(), nil))
}

// A fakeFork is the journal and the broker of a fork. It updates the shard's copy before a write is acknowledged.
type fakeFork struct {
	engine.Journal
	eng, committed, front *engine.Engine

	deposed atomic.Bool                   // AwaitCommit fails
	stalled atomic.Pointer[chan struct{}] // AwaitCommit waits for the channel
	writes  atomic.Int64                  // calls of AwaitCommit for writes
	copying sync.Mutex
}

func (f *fakeFork) MustWait(m engine.CommitPoint) bool { return m.Position != 0 }
func (f *fakeFork) Hub() *pubsub.Hub                   { return f.front.Hub() }
func (f *fakeFork) Publish(m pubsub.Message) int64     { return f.front.Publish(m) }
func (f *fakeFork) Notify(pubsub.Message)              {}

func (f *fakeFork) AwaitCommit(_ context.Context, m engine.CommitPoint) error {
	if resumed := f.stalled.Load(); resumed != nil {
		<-*resumed
	}
	if m.Wrote {
		f.writes.Add(1)
	}
	switch {
	case f.deposed.Load() && m.Wrote:
		return engine.ErrUnknown
	case f.deposed.Load():
		return engine.ErrNotLeader
	case !m.Wrote || f.committed.Partial():
		return nil
	}
	f.copying.Lock()
	defer f.copying.Unlock()
	return f.committed.SwapData(context.Background(), f.eng.Fork(f.front.Clock()), nil)
}

// stall delays commits until resume is called.
func (f *fakeFork) stall() (resume func()) {
	resumed := make(chan struct{})
	f.stalled.Store(&resumed)
	return func() { close(resumed) }
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func value[T any](v T, _ bool, err error) T { return must(v, err) }
