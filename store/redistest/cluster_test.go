package redistest

import (
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
)

func dialNode(t *testing.T, c *Cluster, node int) *peer {
	t.Helper()
	nc, err := c.Dial(t.Context(), "tcp", c.Addrs()[node])
	return newPeer(t, nc, err)
}

// answer sends line and returns the reply in the notation of the test scripts, or "gone" if the connection is
// closed.
func (p *peer) answer(line string) string {
	_, _ = p.Write([]byte(line + "\r\n"))
	v, err := oracle.ReadValue(p.r)
	if err != nil {
		return "gone"
	}
	return v.String()
}

func TestClusterLosesAPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCluster(t, ClusterOptions{Replicas: 1})
		old, other, next := dialNode(t, c, 0), dialNode(t, c, 1), dialNode(t, c, 3)
		require.Equal(t, "+OK", old.answer("SET b 1 EX 10"))
		require.Equal(t, `["master" :0 [["127.0.0.1" "4" "0"]]]`, old.answer("ROLE"))
		c.LosePrimary(c.ShardOf("b"))
		require.Equal(t, "gone", old.answer("PING"))
		require.Same(t, c.Nodes()[3], c.Primary(0))
		require.Equal(t, "-"+Moved("b", c.Addrs()[3]), other.answer("GET b"))
		require.Equal(t, ":2", next.answer("INCR b"))
		require.Equal(t, ":0", next.answer("WAIT 1 100"))
		c.Up(0)
		require.Equal(t, ":1", next.answer("WAIT 1 0"))
		require.Equal(t, `["slave" "127.0.0.1" :4 "connected" :0]`, dialNode(t, c, 0).answer("ROLE"))
		time.Sleep(11 * time.Second)
		require.Equal(t, "nil", next.answer("GET b"))
	})
}

func TestClusterWithAShardDown(t *testing.T) {
	for partial, want := range map[bool]string{false: "-" + ClusterDown, true: "nil"} {
		synctest.Test(t, func(t *testing.T) {
			c := NewCluster(t, ClusterOptions{Replicas: 1, PartialCoverage: partial})
			c.Primary(0).Load(t, "SET b 1")
			c.Down(0)
			_, err := c.Dial(t.Context(), "tcp", c.Addrs()[3])
			require.ErrorIs(t, err, syscall.ECONNREFUSED)
			require.Equal(t, "gone", dial(t, c.Nodes()[0]).answer("PING"))
			require.Equal(t, want, dialNode(t, c, 1).answer("GET c"))
			c.Up(0)
			require.Equal(t, `"1"`, dialNode(t, c, 0).answer("GET b"))
			require.Equal(t, "nil", dial(t, c.Primary(0).Fork(t)).answer("GET c"))
		})
	}
}

func TestClusterRoutesADelayedCommandAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCluster(t, ClusterOptions{})
		c.Primary(0).Fault(Fault{Delay: time.Second})
		p := dialNode(t, c, 0)
		p.send("SET b 1\r\n")
		synctest.Wait()
		c.MoveSlot(Slot("b"), 1)
		p.want("-" + Moved("b", c.Addrs()[1]) + "\r\n")
	})
}

func TestClusterMovesLoseNoWrite(t *testing.T) {
	c := NewCluster(t, ClusterOptions{})
	var acknowledged atomic.Int64
	var stop atomic.Bool
	var writers sync.WaitGroup
	for node := range 3 {
		p := dialNode(t, c, node)
		writers.Go(func() {
			for !stop.Load() {
				if p.answer(`EVAL "for i=1,2000 do end return redis.call('incr',KEYS[1])" 1 b`)[0] == ':' {
					acknowledged.Add(1)
				}
			}
		})
	}
	for i := 1; i <= 60; i++ {
		c.BeginMove(Slot("b"), i%3)
		c.MoveSlot(Slot("b"), i%3)
	}
	stop.Store(true)
	writers.Wait()
	require.Equal(t, fmt.Sprint(":", acknowledged.Load()), dialNode(t, c, 0).answer("INCRBY b 0"))
}

func TestClusterMovesEveryType(t *testing.T) {
	c := NewCluster(t, ClusterOptions{Node: Options{Store: store.Options{Clock: NewClock(time.Time{})}}})
	c.Primary(0).Load(t, "SET b 1 EX 9\nHSET {b}h f v g w\nHEXPIRE {b}h 5 FIELDS 1 f\nRPUSH {b}l x\nSADD {b}s x\nZADD {b}z 1 x\nXADD {b}x 1 f v\nXGROUP CREATE {b}x g 0")
	before := c.Primary(0).Fork(t)
	c.DropSlot(Slot("b"))
	require.Equal(t, -1, c.ShardOf("b"))
	c.MoveSlot(Slot("b"), 2)
	Equal(t, before.Store(), c.Primary(2).Store())
	require.Equal(t, ":0", dialNode(t, c, 0).answer("DBSIZE"))
}

func TestClusterRejectsInvalidChanges(t *testing.T) {
	c := NewCluster(nil, ClusterOptions{})
	defer c.Close()
	for want, f := range map[string]func(){
		"shard 3 is":    func() { c.Down(3) },
		"slot 16384 is": func() { c.MoveSlot(16384, 0) },
		"cannot start":  func() { c.BeginMove(0, 0) },
		"is not moving": func() { c.MoveKey("b") },
		"no replica":    func() { c.LosePrimary(0) },
		"not -1 shards": func() { NewCluster(nil, ClusterOptions{Shards: -1}) },
	} {
		func() {
			defer func() { require.Contains(t, recover(), want) }()
			f()
		}()
	}
	require.Contains(t, dialNode(t, c, 0).answer("CLUSTER DELSLOTS 1"), "cannot be changed")
}
