package crash

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

const clientsOfAVictim = 8

func clientCounter(s store.DB, c int) types.Counter {
	return types.NewCounter(s, fmt.Sprint("client", c))
}

// serveForever prints the server's address and serves s until the process is killed.
func serveForever(s *store.Store) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Println(l.Addr())
	go func() { _ = saveForever(s, rand.New(rand.NewPCG(1, 1))) }()
	return resp.NewServer(s, resp.Options{}).Serve(l)
}

// TestKilledServers repeatedly kills a server under pipelined load. No write may be lost whose result was in a
// reply, to the writer or to another client.
func TestKilledServers(t *testing.T) {
	for _, policy := range []store.Sync{store.SyncAlways, store.SyncEverySecond} {
		t.Run(policy.String(), func(t *testing.T) {
			seed := testenv.SeedOr(t, *killSeed)
			rng, dir := rand.New(rand.NewPCG(seed, uint64(policy))), t.TempDir()
			told, sent := 0, 0
			for i := range *kills {
				name := fmt.Sprintf("kill %d", i)
				var r clientState
				serveAndKill(t, dir, policy, rng, func(conn net.Conn, c int, rng *rand.Rand, acked func()) {
					r.use(t, conn, c, rng, acked)
				})
				s, err := store.Open(dir, store.Options{})
				require.NoError(t, err, name)
				for c := range clientsOfAVictim {
					n, _, err := clientCounter(s, c).Get(t.Context())
					require.NoError(t, err)
					require.GreaterOrEqual(t, n, r.acked[c].Load(), "%s: client %d must not lose an acknowledged write", name, c)
					require.LessOrEqual(t, n, r.sent[c].Load(), "%s: client %d must not have more writes than were sent", name, c)
					told, sent = told+int(r.acked[c].Load()), sent+1
					_, err = types.NewCounter(s, fmt.Sprint("client", c)).Add(t.Context(), -n)
					require.NoError(t, err)
				}
				require.NoError(t, s.Close())
			}
			require.Positive(t, told, "expected some acknowledged increments")
			t.Logf("%d increments of %d clients were acknowledged", told, sent)
		})
	}
}

// clientState tracks the clients' counters as the clients know them.
type clientState struct {
	acked, sent [clientsOfAVictim]atomic.Int64 // highest value seen in a reply; increments sent
}

// serveAndKill starts a server process, calls use concurrently for each client, and kills the server at a random
// time after every client has called acked.
func serveAndKill(t *testing.T, dir string, policy store.Sync, rng *rand.Rand,
	use func(conn net.Conn, c int, rng *rand.Rand, acked func()),
) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), victimDir+"="+dir, fmt.Sprintf("%s=%d", victimPolicy, policy), victimWork+"=serve")
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	address, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	var all, loaded sync.WaitGroup
	defer all.Wait()
	loaded.Add(clientsOfAVictim)
	for c := range clientsOfAVictim {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", strings.TrimSpace(address))
		require.NoError(t, err)
		// Wine may never close the connections of a killed process. The delay lets clients read the last replies.
		defer time.AfterFunc(time.Second, func() { _ = conn.Close() })
		seed, acked := rng.Uint64(), sync.OnceFunc(loaded.Done)
		all.Go(func() {
			defer acked() // a client that fails must not block the test
			use(conn, c, rand.New(rand.NewPCG(seed, 0)), acked)
		})
	}
	loaded.Wait()
	<-time.After(time.Duration(rng.IntN(60)) * time.Millisecond)
	require.NoError(t, cmd.Process.Kill())
	require.True(t, testenv.Killed(cmd.Wait()))
}

// use runs client c, which increments its own counter in pipelines and reads the counter of another client.
func (r *clientState) use(t *testing.T, conn net.Conn, c int, rng *rand.Rand, acked func()) {
	defer func() { _ = conn.Close() }()
	replies, other := bufio.NewReader(conn), (c+1)%clientsOfAVictim
	for {
		n := 1 + rng.IntN(20)
		r.sent[c].Add(int64(n))
		if _, err := io.WriteString(conn, strings.Repeat(fmt.Sprintf("INCR client%d\r\n", c), n)+fmt.Sprintf("INCRBY client%d 0\r\n", other)); err != nil {
			return
		}
		for i := range n + 1 {
			var shown int64
			line, err := replies.ReadString('\n')
			if err != nil {
				return
			}
			if _, err := fmt.Sscanf(line, ":%d\r\n", &shown); err != nil {
				t.Errorf("got the reply %q, want an integer", line)
				return
			}
			if i == n {
				raise(&r.acked[other], shown)
			} else {
				raise(&r.acked[c], shown)
				acked()
			}
		}
	}
}

func raise(a *atomic.Int64, to int64) {
	for was := a.Load(); was < to && !a.CompareAndSwap(was, to); was = a.Load() {
	}
}

// TestReturnWithoutClose checks that acknowledged writes survive when a program exits without closing the store.
func TestReturnWithoutClose(t *testing.T) {
	dir, last := t.TempDir(), int64(0)
	for range 10 {
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), victimDir+"="+dir, fmt.Sprintf("%s=%d", victimPolicy, store.SyncEverySecond), victimWork+"=return")
		out, err := cmd.Output()
		require.NoError(t, err)
		var n int64
		_, err = fmt.Sscan(string(out), &n)
		require.NoError(t, err)
		require.Greater(t, n, last)
		last = n
	}
	s, err := store.Open(dir, store.Options{})
	require.NoError(t, err)
	n, _, err := clientCounter(s, 0).Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, last, n)
	require.NoError(t, s.Close())
}

// useAndReturn increments a counter a few times and prints the last acknowledged value.
func useAndReturn(s *store.Store) (err error) {
	var n int64
	for range 3 {
		if n, err = clientCounter(s, 0).Add(context.Background(), 1); err != nil {
			return err
		}
	}
	_, err = fmt.Println(n)
	return err
}
