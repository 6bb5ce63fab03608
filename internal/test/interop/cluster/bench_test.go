//go:build linux

package cluster

import (
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/history"
	"github.com/residedb/reside/internal/test/oracle"
)

// BenchmarkWrite measures acknowledged writes of 100 bytes to three copies, by g callers in total.
func BenchmarkWrite(b *testing.B) {
	for _, c := range []callCase{{50, 1, "all"}, {50, 16, "all"}, {1, 1, "leader"}, {1, 1, "follower"}} {
		b.Run(c.name("reside"), func(b *testing.B) { c.run(b, layout{}, Burst{}) })
		b.Run(c.name("reside_dir"), func(b *testing.B) { c.run(b, layout{disk: true}, Burst{}) })
		if c.shards == 1 && c.from != "leader" { // Valkey's callers are never in the primary's process
			b.Run(c.name("valkey"), func(b *testing.B) { benchmarkValkey(b, c.callers) })
		}
	}
}

// BenchmarkRead is like BenchmarkWrite for linearizable reads.
func BenchmarkRead(b *testing.B) {
	for _, c := range []callCase{{50, 1, "all"}, {50, 16, "all"}, {1, 1, "leader"}, {1, 1, "follower"}} {
		b.Run(c.name("reside"), func(b *testing.B) { c.run(b, layout{}, Burst{Read: true}) })
	}
}

type callCase struct {
	callers, shards int
	from            string // the nodes that make the calls: "all", "leader" or "follower"
}

func (c callCase) name(peer string) string {
	return fmt.Sprintf("g=%d/shards=%d/from=%s/peer=%s", c.callers, c.shards, c.from, peer)
}

func (c callCase) run(b *testing.B, l layout, burst Burst) {
	l.Shards = c.shards
	f := startFleet(b, l)
	f.nodes[0].must("Fill", burstKeys, nil)
	leader := f.leader(0)
	if os.Getenv(profilesVariable) != "" {
		b.Logf("node %d leads shard 0", leader)
	}
	nodes := map[string][]*process{"all": f.nodes, "leader": {f.nodes[leader]}, "follower": {f.nodes[(leader+1)%3]}}[c.from]
	measure(b, f.cpuTime, func() (int64, error) {
		var total atomic.Int64
		err := forEach(len(nodes), func(i int) error {
			var calls int64
			err := nodes[i].call("Burst", Burst{Callers: (c.callers + i) / len(nodes), Read: burst.Read}, &calls)
			total.Add(calls)
			return err
		})
		return total.Load(), err
	})
}

// cpuTime returns the CPU time of all nodes.
func (f *fleet) cpuTime() (total time.Duration) {
	for _, p := range f.nodes {
		var d time.Duration
		p.must("CPUTime", none{}, &d)
		total += d
	}
	return total
}

// measure runs one burst to warm up and one per iteration, and reports the cost of a single call. The CPU time is that
// of the servers and of this process, so it always includes the callers.
func measure(b *testing.B, serverTime func() time.Duration, burst func() (calls int64, err error)) {
	_, err := burst()
	require.NoError(b, err)
	calls, before := 0.0, serverTime()+cpuTime()
	for b.Loop() {
		n, err := burst()
		require.NoError(b, err)
		calls += float64(n)
	}
	b.ReportMetric(float64(b.Elapsed())/calls, "ns/op")
	b.ReportMetric(calls/b.Elapsed().Seconds(), "ops/s")
	b.ReportMetric(float64((serverTime()+cpuTime()-before).Microseconds())/calls, "cpu-us/op")
}

// benchmarkValkey sends SET and WAIT 1 in one pipeline to a primary with two replicas, with one connection per caller.
func benchmarkValkey(b *testing.B, callers int) {
	servers := startValkey(b)
	client := redis.NewClient(&redis.Options{Addr: servers[0].Addr, PoolSize: callers})
	defer func() { _ = client.Close() }()
	serverTime := func() (total time.Duration) {
		for _, s := range servers {
			var system, user float64
			_, err := fmt.Sscanf(s.Must("INFO cpu"), "# CPU\nused_cpu_sys:%f\nused_cpu_user:%f", &system, &user)
			require.NoError(b, err)
			total += time.Duration((system + user) * float64(time.Second))
		}
		return total
	}
	ctx, value := b.Context(), valueOf(0)
	measure(b, serverTime, func() (int64, error) {
		return Burst{Callers: callers}.run(func(key string) error {
			pipe := client.Pipeline()
			pipe.Set(ctx, key, value, 0)
			pipe.Do(ctx, "WAIT", 1, 0)
			_, err := pipe.Exec(ctx)
			return err
		})
	})
}

// startValkey returns a primary, followed by its two replicas.
func startValkey(b *testing.B) (servers []*oracle.Node) {
	for range 3 {
		servers = append(servers, oracle.NodeAt(b, oracle.StartOther(b, "valkey-8.1", "--repl-diskless-sync-delay", "0")))
	}
	for _, replica := range servers[1:] {
		replica.Follow(servers[0].Addr)
		replica.CatchUp(servers[0])
	}
	servers[0].Must("SET", keyName(0), valueOf(0))
	servers[0].Must("WAIT 2 0")
	return servers
}

// BenchmarkFailover measures the time from the SIGKILL of a leader to the next acknowledged write, with the default
// election timeout. Each iteration is one kill, so use a count, as in -benchtime 50x.
func BenchmarkFailover(b *testing.B) {
	b.Run(fmt.Sprintf("keys=%d", *keys), func(b *testing.B) {
		f := startFleet(b, layout{Config: Config{ReplaceAfter: 2 * time.Second}})
		f.nodes[0].must("Fill", *keys, nil)
		var times []float64
		for b.Loop() {
			leader := f.leader(0)
			write := func() error {
				_, err := f.nodes[(leader+1)%3].run(history.Call{Kind: history.Set, Key: "probe"})
				return err
			}
			eventually(b, write)
			start := time.Now()
			kill(f.nodes[leader])
			eventually(b, write)
			times = append(times, time.Since(start).Seconds())
			f.start()
			f.settle()
		}
		slices.Sort(times)
		b.ReportMetric(0, "ns/op") // omits the time per iteration, which includes the repair
		b.ReportMetric(times[len(times)/2], "median-s")
		b.ReportMetric(slices.Max(times), "worst-s")
	})
}

// BenchmarkIdle measures the mean CPU use, in percent of a core, and resident memory of three empty nodes.
func BenchmarkIdle(b *testing.B) {
	b.Run("shards=16", func(b *testing.B) {
		f := startFleet(b, layout{Config: Config{Shards: 16}})
		before := f.cpuTime()
		for b.Loop() {
			time.Sleep(time.Second)
		}
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(100*float64(f.cpuTime()-before)/float64(b.Elapsed())/3, "cpu-%")
		var bytes int
		for _, p := range f.nodes {
			statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.cmd.Process.Pid))
			require.NoError(b, err)
			var size, resident int
			_, err = fmt.Sscan(string(statm), &size, &resident)
			require.NoError(b, err)
			bytes += resident * os.Getpagesize()
		}
		b.ReportMetric(float64(bytes)/3/1e6, "rss-MB")
	})
}
