package interop

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

var soakTime = flag.Duration("soak", 0, "how long TestSoak runs; the default is a few seconds")

const (
	soakMemory   = 16 << 20 // MaxMemory of the primary
	soakMaxValue = 2 << 20
	soakKeys     = 1000 // per worker; together they take several times soakMemory

	// The heap holds the primary, the replica, and the buffers of the log, the backlog and the connections.
	soakMaxHeap       = 16 * soakMemory
	soakMaxGoroutines = 100
)

// soakWorker writes and reads keys that no other worker uses. A key must hold what the worker
// wrote last, or be missing because it was evicted or has expired.
type soakWorker struct {
	name  string
	do    pipeliner
	r     *rand.Rand
	noise string // values are substrings of it
	want  [soakKeys][]string

	reads, hits int
}

// value returns a value of log-normal size: half are under 400 bytes, and one in fifty is over 64 KiB.
func (w *soakWorker) value() string {
	size := min(max(math.Exp(6+2.5*w.r.NormFloat64()), 1), soakMaxValue)
	return w.noise[w.r.IntN(soakMaxValue):][:int(size)]
}

func (w *soakWorker) key(i int) string { return w.name + ":" + strconv.Itoa(i) }

// soakCommands returns a command that stores a and b in missing key number i, a command that reads
// the key, and the strings of that command's reply.
func soakCommands(key string, i int, a, b string) (write, read, reply []string) {
	switch i % 8 {
	case 0:
		return []string{"RPUSH", key, a, b}, []string{"LRANGE", key, "0", "-1"}, []string{a, b}
	case 1:
		return []string{"HSET", key, "a", a, "b", b}, []string{"HMGET", key, "a", "b"}, []string{a, b}
	case 2:
		return []string{"SADD", key, a}, []string{"SMEMBERS", key}, []string{a}
	case 3:
		return []string{"ZADD", key, "1", a, "2", "b"}, []string{"ZRANGE", key, "0", "0"}, []string{a}
	case 4:
		return []string{"XADD", key, "1-1", "a", a}, []string{"XRANGE", key, "-", "+"}, []string{"1-1", "a", a}
	case 5:
		return []string{"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", key, a}, []string{"GET", key}, []string{a}
	}
	return []string{"SET", key, a}, []string{"GET", key}, []string{a}
}

// step sends a pipeline of up to 15 writes and one read, and checks the read.
func (w *soakWorker) step(ctx context.Context) error {
	var commands [][]string
	for range w.r.IntN(16) {
		i := w.r.IntN(soakKeys)
		write, _, reply := soakCommands(w.key(i), i, w.value(), w.value())
		w.want[i] = reply
		if i%3 == 0 {
			commands = append(commands, []string{"MULTI"}, []string{"DEL", w.key(i)}, write, []string{"EXEC"})
		} else {
			commands = append(commands, []string{"DEL", w.key(i)}, write)
		}
		if w.r.IntN(10) == 0 {
			commands = append(commands, []string{"PEXPIRE", w.key(i), strconv.Itoa(1 + w.r.IntN(200))})
		}
	}
	i := w.r.IntN(soakKeys)
	_, read, _ := soakCommands(w.key(i), i, "", "")
	got, err := w.do(ctx, append(commands, read)...)
	if w.reads++; err != nil || len(got) == 0 {
		return err
	}
	if w.hits++; !slices.Equal(got, w.want[i]) {
		return fmt.Errorf("%q returned %.40q, want %.40q", read, got, w.want[i])
	}
	return nil
}

// run calls step until stop is set. Then it removes the TTLs, so that the data stays as it is.
func (w *soakWorker) run(ctx context.Context, stop *atomic.Bool) error {
	for !stop.Load() {
		if err := w.step(ctx); err != nil {
			return err
		}
	}
	var commands [][]string
	for i := range soakKeys {
		commands = append(commands, []string{"PERSIST", w.key(i)})
	}
	_, err := w.do(ctx, commands...)
	return err
}

func newSoakWorkers(t *testing.T, addr string) (workers []*soakWorker) {
	r := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	noise := make([]byte, 2*soakMaxValue)
	for i := range noise {
		noise[i] = byte(r.Uint32())
	}
	text := string(noise)
	for _, c := range []struct {
		name string
		do   pipeliner
	}{{"go-redis", goRedisPipeliner(t, addr)}, {"rueidis", rueidisPipeliner(t, addr)}, {"redigo", redigoPipeliner(t, addr)}} {
		for i := range 2 {
			workers = append(workers, &soakWorker{name: fmt.Sprint(c.name, i), do: c.do, r: rand.New(rand.NewPCG(r.Uint64(), 0)), noise: text})
		}
	}
	return workers
}

func liveHeap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// soak runs the workers for the given time, and at least until keys are evicted. It watches the heap and the goroutines.
func soak(t *testing.T, primary *store.Store, workers []*soakWorker, d time.Duration) {
	var stop atomic.Bool
	var running sync.WaitGroup
	heapBefore, goroutinesBefore := liveHeap(), runtime.NumGoroutine()
	for _, w := range workers {
		running.Go(func() {
			if err := w.run(t.Context(), &stop); err != nil {
				t.Errorf("%s: %v", w.name, err)
			}
		})
	}
	ticker := time.NewTicker(500 * time.Millisecond)
	defer ticker.Stop()
	var heap int64
	var goroutines int
	for end := time.Now().Add(d); !t.Failed() && (time.Now().Before(end) || primary.Stats().Evicted < 100); <-ticker.C {
		heap, goroutines = max(heap, liveHeap()-heapBefore), max(goroutines, runtime.NumGoroutine()-goroutinesBefore)
		if heap > soakMaxHeap || goroutines > soakMaxGoroutines {
			t.Errorf("the heap has grown by %d MiB, and there are %d more goroutines", heap>>20, goroutines)
		}
	}
	stop.Store(true)
	running.Wait()
	var reads, hits int
	for _, w := range workers {
		reads, hits = reads+w.reads, hits+w.hits
	}
	stats := primary.Stats()
	t.Logf("%d pipelines, %d hits, %d evicted, %d expired; at most %d MiB of heap and %d goroutines more than at the start",
		reads, hits, stats.Evicted, stats.Expired, heap>>20, goroutines)
	require.Positive(t, hits)
	require.LessOrEqual(t, stats.Memory, int64(soakMemory))
}

func digestOf(t *testing.T, s *store.Store) string {
	d, err := s.Digest(t.Context())
	require.NoError(t, err)
	return d
}

// serveWithReplica serves the primary and starts a replica of it. Both end with the test.
func serveWithReplica(t *testing.T, primary *store.Store, log *oracle.LogBuffer) (addr string, replica *store.Store) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	srv := resp.NewServer(primary, resp.Options{})
	replica = store.New(store.Options{Follower: true, Logger: log.Logger(), SlowTransaction: -1})
	var running sync.WaitGroup
	running.Go(func() { _ = srv.Serve(l) })
	oracle.NodeAt(t, l.Addr().String()).Must("CONFIG SET repl-diskless-sync-delay 0")
	running.Go(func() { _ = psync.Follow(t.Context(), replica, psync.Options{Address: l.Addr().String()}) })
	t.Cleanup(func() {
		require.NoError(t, srv.Close())
		running.Wait()
		require.NoError(t, replica.Close())
	})
	return l.Addr().String(), replica
}

// TestSoak runs real clients with values of mixed sizes against a persistent store that evicts and has a replica.
// ".ci/run -full soak" runs it for ten minutes.
func TestSoak(t *testing.T) {
	testenv.Slow(t)
	d := *soakTime
	if d == 0 {
		d = testenv.Short(3*time.Second, time.Second)
	}
	var log oracle.LogBuffer
	dir, goroutines := t.TempDir(), runtime.NumGoroutine()
	o := store.Options{MaxMemory: soakMemory, Eviction: store.AllKeysLRU, Logger: log.Logger(), SlowTransaction: -1}
	primary, err := store.Open(dir, o)
	require.NoError(t, err)
	defer func() { _ = primary.Close() }()

	var want string
	ok := t.Run("serve", func(t *testing.T) {
		addr, replica := serveWithReplica(t, primary, &log)
		soak(t, primary, newSoakWorkers(t, addr), d)
		offset := psync.StatusOf(primary).Offset
		require.Eventually(t, func() bool {
			status := psync.StatusOf(replica)
			return status.Phase == psync.Following && status.Offset >= offset
		}, testTimeout, time.Millisecond)
		want = digestOf(t, primary)
		require.Equal(t, want, digestOf(t, replica), "the replica must match the primary")
	})
	require.NoError(t, primary.Close())
	require.Zero(t, log.Count("level=ERROR"), "%s", &log)
	if !ok {
		return
	}

	reopened, err := store.Open(dir, store.Options{Logger: log.Logger()})
	require.NoError(t, err)
	require.Equal(t, want, digestOf(t, reopened), "the reopened store must match the original")
	require.NoError(t, reopened.Close())
	require.Zero(t, log.Count("level=ERROR"), "%s", &log)
	require.Eventually(t, func() bool { return runtime.NumGoroutine() <= goroutines+1 }, // Eventually starts one
		testTimeout, 10*time.Millisecond, "goroutines leaked")
}
