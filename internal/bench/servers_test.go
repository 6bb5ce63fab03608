package bench

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// These environment variables make the test binary run a Reside server or the bare server instead of tests, so that
// servers and clients are separate processes.
const (
	portOfServer = "RESIDE_BENCH_PORT"
	dirOfServer  = "RESIDE_BENCH_DIR" // data directory; empty for an in-memory store
	syncOfServer = "RESIDE_BENCH_SYNC"
	portOfBare   = "RESIDE_BENCH_BARE_PORT"
)

func TestMain(m *testing.M) {
	if port := os.Getenv(portOfServer); port != "" {
		fmt.Fprintln(os.Stderr, resp.NewServer(servedStore(), resp.Options{}).ListenAndServe("127.0.0.1:"+port))
		os.Exit(1)
	}
	if port := os.Getenv(portOfBare); port != "" {
		l, err := net.Listen("tcp", "127.0.0.1:"+port)
		if err == nil {
			err = serveBare(l)
		}
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// servedStore opens the store of a server process, as configured by the environment.
func servedStore() *store.Store {
	if dir := os.Getenv(dirOfServer); dir != "" {
		return openReside(dir, true, os.Getenv(syncOfServer)).(resideDB).Store
	}
	return store.New(store.Options{})
}

// serve starts cmd, waits until it listens on port, and kills it when the test ends.
func serve(t *testing.T, cmd *exec.Cmd, port int) {
	t.Helper()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	require.Eventually(t, func() bool {
		nc, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
		if err == nil {
			_ = nc.Close()
		}
		return err == nil
	}, testenv.HangTimeout, 10*time.Millisecond)
}

// startServers starts redis-server, Valkey (if fetched), Reside's server and the bare server, except for the peers
// that -peers omits. It skips the test if Redis is not installed.
func startServers(t *testing.T) (list [servers]server) {
	t.Helper()
	oracle.LookPath(t, "redis-benchmark")
	if selectedPeer(redisPeer) {
		list[redisServer] = serverAt(t, oracle.StartRedis(t))
	}
	if selectedPeer(valkey) && oracle.OtherPath(t, valkey) != "" {
		list[valkeyServer] = serverAt(t, oracle.StartOther(t, valkey))
	}
	for i, variable := range map[int]string{resideServer: portOfServer, bareServer: portOfBare} {
		if !selectedPeer(serverNames()[i]) {
			continue
		}
		list[i].port = oracle.FreePort(t)
		own := exec.Command(os.Args[0])
		own.Env = append(os.Environ(), fmt.Sprint(variable, "=", list[i].port))
		serve(t, own, list[i].port)
		list[i].pid = own.Process.Pid
	}
	return list
}

// serverAt returns the port and process ID of the Redis-compatible server at addr.
func serverAt(t *testing.T, addr string) server {
	t.Helper()
	_, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	return server{number(t, port), number(t, info(t, addr, "process_id"))}
}

// info returns the named field of INFO server from the server at addr.
func info(t *testing.T, addr, name string) string {
	t.Helper()
	c, err := oracle.Dial(addr, 2)
	require.NoError(t, err)
	defer c.Close()
	v, err := c.Do("INFO", "server")
	require.NoError(t, err)
	_, rest, ok := strings.Cut(v.Text, name+":")
	require.True(t, ok)
	text, _, _ := strings.Cut(rest, "\r\n")
	return text
}

func number(t *testing.T, text string) int {
	t.Helper()
	n, err := strconv.Atoi(text)
	require.NoError(t, err)
	return n
}

// TestServers is a smoke test that runs every request kind against all servers.
func TestServers(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	list := startServers(t)
	d, err := compareServers(serverRun{pipeline: 4, requests: testenv.Long(10_000, 4000)}, list, requests(), 1)
	require.NoError(t, err)
	for _, test := range d.tests {
		require.Positive(t, d.ratio(test, redisServer), test)
		require.Positive(t, d.ratio(test, bareServer), test)
	}
	if runtime.GOOS == "linux" {
		for i, s := range list {
			if s.port != 0 || i != valkeyServer {
				require.Positive(t, s.cpuTime())
			}
		}
		own := server{pid: os.Getpid()}
		require.InDelta(t, processorTime(), own.cpuTime(), float64(200*time.Millisecond),
			"the CPU time of the test process must agree between the two ways of measuring it")
	}
	require.Equal(t, len(d.tests)+2, strings.Count(serverTable([]serverComparison{d}), "\n"))
	r := roundTrip(t, d.samples())
	again := serverComparisonsOf(r)
	require.Len(t, again, 1)
	again[0].requests = d.requests
	require.Equal(t, r.samples, roundTrip(t, again[0].samples()).samples)

	for i, s := range list {
		if i == bareServer || s.port == 0 {
			continue
		}
		c, err := oracle.Dial(fmt.Sprint("127.0.0.1:", s.port), 2)
		require.NoError(t, err)
		defer c.Close()
		v, err := c.Do("LLEN", "mylist")
		require.NoError(t, err)
		require.Equal(t, listLength, number(t, v.Text))
		v, err = c.Do("XPENDING", "stream", "group")
		require.NoError(t, err)
		left := number(t, v.Elems[0].Text)
		require.InDelta(t, d.requests, left+d.requests*63/100, float64(d.requests)/20,
			"expected XACK to acknowledge about two thirds of the entries that XREADGROUP read")
		require.NoError(t, s.flush())
		v, err = c.Do("DBSIZE")
		require.NoError(t, err)
		require.Equal(t, "0", v.Text)
	}
}

func TestSelectRequests(t *testing.T) {
	names := func(only string, pipeline int) []string {
		return newServerComparison(serverRun{}, selectRequests(regexp.MustCompile(only), pipeline)).tests
	}
	require.Equal(t, []string{"XADD", "XREADGROUP", "XACK"}, names("XACK", 1))
	require.Equal(t, []string{"LPUSH, hot key", "RPOP, hot key"}, names("RPOP, hot", 16))
	require.Equal(t, []string{"ZADD"}, names("ZADD", 1))
	require.Len(t, names("hot key", 16), 8)
	require.Len(t, names("", 16), len(requests()))
}

// TestHotKeyRequests checks that a hot key test writes one key, or one member of an emptied collection.
func TestHotKeyRequests(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	oracle.LookPath(t, "redis-benchmark")
	addr := oracle.StartRedis(t)
	redis, node := serverAt(t, addr), oracle.NodeAt(t, addr)
	for _, q := range selectRequests(regexp.MustCompile("^SET, hot|^ZADD"), 16) {
		_, _, err := serverRun{16, 1600}.measure(redis, q)
		require.NoError(t, err)
	}
	require.Equal(t, "2", node.Must("DBSIZE"))
	require.Equal(t, "1", node.Must("ZCARD myzset"))
}

func TestServerFloors(t *testing.T) {
	speed := func(turns ...float64) map[string][]float64 { return map[string][]float64{"GET": turns} }
	d := serverComparison{serverRun: serverRun{pipeline: 1}, tests: []string{"GET"},
		speed: [servers]map[string][]float64{redisServer: speed(100, 200, 100), resideServer: speed(76, 150, 10), bareServer: speed(100, 200, 100)}}
	require.Empty(t, d.slow(), "the floor must apply to the ratio of the medians")
	d.pipeline = 16
	require.Len(t, d.slow(), 1)
	d.speed[bareServer] = speed(80, 160, 80)
	require.Empty(t, d.slow(), "expected no violation when the bare server is no faster")
}

// TestServerTable compares Reside's server with redis-server, prints the table, and checks the throughput floors.
// Without -contests, it measures only the published tests.
func TestServerTable(t *testing.T) {
	if !*tableFlag {
		t.Skip("measures for minutes; run with -table")
	}
	list := startServers(t)
	only := selectedRows("SET", "GET", "ZADD", "XADD", lockScript, slidingWindowScript,
		listRange, wholeHash, sortedRange, manyStrings, largeString)
	var duels []serverComparison
	var r results
	for _, pipeline := range selectedDepths(t) {
		of := selectRequests(only, pipeline)
		if len(of) == 0 {
			continue
		}
		run := serverRun{pipeline, map[int]int{1: 100_000, 16: 500_000}[pipeline]}
		d, err := compareServers(run, list, of, *turnsFlag)
		require.NoError(t, err)
		duels = append(duels, d)
		r.samples = append(r.samples, d.samples()...)
	}
	require.NotEmpty(t, duels, "-contests and -pipeline select no test")
	report(t, ofServers, r, *turnsFlag)
	for _, d := range duels {
		for _, broken := range d.slow() {
			t.Error(broken)
		}
	}
}
