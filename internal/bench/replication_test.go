package bench

import (
	"fmt"
	stdmaps "maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// costs holds measurements by name, with one value per run.
type costs map[string][]float64

func (f costs) add(name string, v float64) { f[name] = append(f[name], v) }

func (f costs) median(name string) float64 { return median(f[name]) }

// TestReplication compares the cost of a replica in Reside and redis-server. Without -table it is only a smoke
// test. The subtests can be selected with -run, and the pipeline depth with -pipeline.
func TestReplication(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	keys, turns, of := 2000, 1, map[string]costs{"Reside": {}, "redis-server": {}}
	if *tableFlag {
		keys, turns = 1_000_000, *turnsFlag
	}
	for range turns {
		t.Run("Reside", func(t *testing.T) { of["Reside"].measurePair(t, startResideProcess(t), startResideProcess(t), keys) })
		t.Run("redis-server", func(t *testing.T) {
			of["redis-server"].measurePair(t, oracle.StartRedis(t), oracle.StartRedis(t), keys)
		})
		t.Run("typed", func(t *testing.T) { of["Reside"].measureTypedSet(t, keys) })
	}
	for who, f := range of {
		for _, name := range slices.Sorted(stdmaps.Keys(f)) {
			t.Logf("%-12s %-45s %8.2f of %.2f", who, name, f.median(name), f[name])
		}
	}
	if *tableFlag {
		of["Reside"].checkLimits(t, of["redis-server"])
	}
}

// checkLimits fails the test if the cost of replication has regressed. The limits allow for a noisy machine.
// A cost that was not measured is NaN, and passes.
func (f costs) checkLimits(t *testing.T, redis costs) {
	for name, regressed := range map[string]bool{
		"first sync":  f.median("first sync, s")/redis.median("first sync, s") >= 0.65,
		"unpipelined": f.median("pipelines of 1: speed kept by processor time") <= 0.75,
		"pipelined":   f.median("pipelines of 16: speed kept by processor time") <= 0.55,
		"typed Set":   f.median("typed Set, ns more")/f.median("typed Set, ns") >= 1.6,
	} {
		assert.False(t, regressed, "%s: the cost exceeds its limit", name)
	}
}

func startResideProcess(t *testing.T) (addr string) {
	port, own := oracle.FreePort(t), exec.Command(os.Args[0])
	own.Env = append(os.Environ(), fmt.Sprint(portOfServer, "=", port))
	serve(t, own, port)
	return fmt.Sprint("127.0.0.1:", port)
}

// benchmarkKey returns the ith 16-byte key in redis-benchmark's format.
func benchmarkKey(i int) string { return fmt.Sprintf("key:%012d", i) }

// measurePair measures a primary alone, the replica's full sync, and the primary with the replica attached.
func (f costs) measurePair(t *testing.T, primary, replica string, keys int) {
	p, r, at := oracle.NodeAt(t, primary), oracle.NodeAt(t, replica), serverAt(t, primary)
	p.Must("CONFIG SET repl-diskless-sync-delay 0")
	r.Must("CONFIG SET repl-diskless-load swapdb")
	value, random := make([]byte, 64), rand.NewChaCha8([32]byte{})
	var pairs []string
	for i := range keys {
		_, _ = random.Read(value)
		if pairs = append(pairs, benchmarkKey(i), string(value)); len(pairs) == 2000 || i == keys-1 {
			p.Must("MSET", pairs...)
			pairs = pairs[:0]
		}
	}
	sets := func(pipeline int) (took, spent float64) {
		began, before := time.Now(), at.cpuTime()
		out, err := exec.Command(oracle.LookPath(t, "redis-benchmark"), strings.Fields(
			fmt.Sprintf("-p %d -q -t set -d 64 -r %d -P %d -n %d", at.port, keys, pipeline, keys/8*max(pipeline/2, 1)))...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return time.Since(began).Seconds(), (at.cpuTime() - before).Seconds()
	}
	alone := map[int][2]float64{}
	for _, pipeline := range selectedDepths(t) {
		took, spent := sets(pipeline)
		alone[pipeline] = [2]float64{took, spent}
	}
	began := time.Now()
	r.Follow(primary)
	r.Await("master_link_status", "up")
	f.add("first sync, s", time.Since(began).Seconds())
	require.Equal(t, fmt.Sprint(keys), r.Must("DBSIZE"))
	for _, pipeline := range selectedDepths(t) {
		p.Must("PUBLISH ready now")
		r.CatchUp(p)
		took, spent := sets(pipeline)
		f.add(fmt.Sprintf("pipelines of %d: speed kept", pipeline), alone[pipeline][0]/took)
		f.add(fmt.Sprintf("pipelines of %d: speed kept by processor time", pipeline), alone[pipeline][1]/spent)
	}
	require.Equal(t, 1, p.Number("sync_full"))
}

// measureTypedSet measures the CPU time of a typed Set with and without a replica, including the time to send the
// stream.
func (f costs) measureTypedSet(t *testing.T, keys int) {
	random := testenv.Rand(t, 0)
	alone, followed := store.New(store.Options{}), store.New(store.Options{})
	srv := resp.NewServer(followed, resp.Options{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = srv.Serve(l) }()
	defer func() { _, _, _ = srv.Close(), alone.Close(), followed.Close() }()
	p, r := oracle.NodeAt(t, l.Addr().String()), oracle.NodeAt(t, startResideProcess(t))
	names, value := make([]string, keys), strings.Repeat("v", 64)
	for i, n := range random.Perm(keys) {
		names[i] = benchmarkKey(n)
	}
	sets := func(s *store.Store) float64 {
		ctx, before := t.Context(), processorTime()
		for _, name := range names {
			check(types.NewString[string](s, name).Set(ctx, value))
		}
		return float64(processorTime()-before) / float64(keys)
	}
	sets(alone)
	sets(followed)
	random.Shuffle(keys, func(i, j int) { names[i], names[j] = names[j], names[i] })
	r.Follow(p.Addr)
	r.CatchUp(p)
	without := sets(alone)
	f.add("typed Set, ns", without)
	f.add("typed Set, ns more", sets(followed)-without)
	r.CatchUp(p)
}
