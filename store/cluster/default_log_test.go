package cluster_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
	"github.com/residedb/reside/types"
)

// A memoryCluster has three nodes without loggers, whose connections work in a synctest bubble.
type memoryCluster struct {
	t         *testing.T
	dirs      [3]string
	nodes     [3]*cluster.Node
	listeners sync.Map      // by address
	timeout   time.Duration // 0 for the default
	clock     store.Clock   // nil for the default
}

type memoryListener struct {
	addr  net.Addr
	conns chan net.Conn
	life  context.Context
	stop  func()
}

func (l *memoryListener) Addr() net.Addr { return l.addr }

func (l *memoryListener) Close() error {
	l.stop()
	return nil
}

func (l *memoryListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.life.Done():
		return nil, net.ErrClosed
	}
}

func (c *memoryCluster) dial(_ context.Context, _, addr string) (net.Conn, error) {
	v, ok := c.listeners.Load(addr)
	if !ok {
		return nil, syscall.ECONNREFUSED
	}
	l := v.(*memoryListener)
	here, there := bufconn.New(bufconn.Options{Client: l.addr, Server: l.addr})
	select {
	case l.conns <- there:
		return here, nil
	case <-l.life.Done():
		return nil, syscall.ECONNREFUSED
	}
}

// open calls start, and waits for longer than the probation of a new node.
func (c *memoryCluster) open(pause time.Duration, indexes ...int) {
	c.start(pause, indexes...)
	time.Sleep(40 * time.Second)
}

// start opens the given nodes, with a pause after the start of each.
func (c *memoryCluster) start(pause time.Duration, indexes ...int) {
	var opens sync.WaitGroup
	var errs [3]error
	for _, i := range indexes {
		l := &memoryListener{addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: i + 1}, conns: make(chan net.Conn)}
		l.life, l.stop = context.WithCancel(context.Background())
		c.listeners.Store(l.addr.String(), l)
		opens.Go(func() {
			c.nodes[i], errs[i] = cluster.Open(c.t.Context(), cluster.Options{
				Addr: l.addr.String(), Listener: l, Dial: c.dial, Dir: c.dirs[i], Secret: testcluster.Secret,
				Peers:   cluster.List("127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"),
				Timeout: c.timeout, Clock: c.clock,
			})
		})
		time.Sleep(pause)
	}
	opens.Wait()
	require.NoError(c.t, errors.Join(errs[:]...))
}

func (c *memoryCluster) close(indexes ...int) {
	for _, i := range indexes {
		require.NoError(c.t, c.nodes[i].Close())
		time.Sleep(2 * time.Second)
	}
}

func TestDefaultLogOfHealthyClusterIsEmpty(t *testing.T) {
	onDisk := [3]string{t.TempDir(), t.TempDir(), t.TempDir()}
	for _, dirs := range testenv.Race([][3]string{onDisk}, [][3]string{{}, onDisk}) {
		log := oracle.DefaultLog(t)
		synctest.Test(t, func(t *testing.T) {
			c := &memoryCluster{t: t, dirs: dirs}
			c.open(3*time.Second, 0, 1, 2)
			for i := range c.nodes {
				require.NoError(t, types.NewCounter(c.nodes[i].Store(), "n").Set(t.Context(), 1))
				c.close(i)
				c.open(0, i)
			}
			c.close(0, 1, 2)
			c.open(3*time.Second, 0, 1, 2)
			c.close(0, 1, 2)
		})
		require.Empty(t, log.String())
	}
}

func TestDefaultLogHasMissingPeers(t *testing.T) {
	log := oracle.DefaultLog(t)
	synctest.Test(t, func(t *testing.T) {
		c := &memoryCluster{t: t, dirs: [3]string{t.TempDir(), t.TempDir(), t.TempDir()}}
		c.open(10*time.Second, 0, 1, 2)
		c.close(0, 1)
		time.Sleep(30 * time.Second)
		c.close(2)
	})
	require.Contains(t, log.String(), `WARN msg="reside: waiting to join a cluster"`)
	require.Contains(t, log.String(), `ERROR msg="reside: shard is unavailable" shard=0 reason="no majority`)
}

func TestInRejectsOtherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &memoryCluster{t: t}
		c.start(0, 0, 1, 2)
		defer c.close(0, 1, 2)
		other := &memoryCluster{t: t}
		other.start(0, 0, 1, 2)
		defer other.close(0, 1, 2)

		for _, s := range []*store.Store{c.nodes[0].Store(), c.nodes[0].Local()} {
			setFrom := func(home *store.Store) error {
				return s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
					return types.NewCounter(home, "n").In(tx).Set(ctx, 1)
				})
			}
			require.NoError(t, setFrom(c.nodes[0].Store()))
			require.NoError(t, setFrom(c.nodes[0].Local()))
			require.NoError(t, setFrom(c.nodes[1].Local()))
			require.ErrorIs(t, setFrom(other.nodes[0].Local()), store.ErrOtherStore)
		}
	})
}
