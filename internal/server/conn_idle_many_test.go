package server

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/test/testenv"
)

// idleClientsEnv names the environment variable that makes the test binary run idle clients. Its value is the
// server's address.
const idleClientsEnv = "RESIDE_TEST_CROWD"

// numIdleClients is the number of idle clients. They run in a child process, because each end of a connection uses
// a file descriptor and a process may be limited to 20,000.
const numIdleClients = 10_000

// runIdleClients connects the clients to addr, sends PING on each connection, and waits until standard input is
// closed.
func runIdleClients(addr string) error {
	clients := make([]net.Conn, numIdleClients)
	for i := range clients {
		nc, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		if _, err = io.WriteString(nc, "PING\r\n"); err != nil {
			return err
		}
		clients[i] = nc
	}
	reply := make([]byte, len("+PONG\r\n"))
	for _, nc := range clients {
		if _, err := io.ReadFull(nc, reply); err != nil {
			return err
		}
	}
	fmt.Println("here")
	_, err := io.Copy(io.Discard, os.Stdin)
	runtime.KeepAlive(clients) // otherwise finalizers would close the connections
	return err
}

// startIdleClients runs the idle clients in a child process and waits until they are connected. leave disconnects
// them.
func startIdleClients(t testing.TB, addr string) (leave func()) {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env, cmd.Stderr = append(os.Environ(), idleClientsEnv+"="+addr), os.Stderr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "here\n", line)
	return func() {
		require.NoError(t, in.Close())
		require.NoError(t, cmd.Wait())
	}
}

// TestManyIdleConnections checks that 10,000 idle connections use bounded memory each, and that the commands of
// another client do not wake them up.
func TestManyIdleConnections(t *testing.T) {
	testenv.SkipShort(t, "connects 10,000 times")
	each := int64(7_500 + 16*runtime.GOMAXPROCS(0)) // the server and the runtime also keep memory for each processor
	if invariants.Enabled {
		each += 200 // each call has a wrapper that verifies its keys
	}
	s, addr := start(t, Options{MaxClients: 2 * numIdleClients})
	p := dial(t, addr)
	p.do("PING", "+PONG\r\n")
	before := heap()
	leave := startIdleClients(t, addr)
	require.Equal(t, numIdleClients+1, s.connected())
	bytes := (heap() - before) / numIdleClients
	t.Logf("%d bytes an idle connection", bytes)
	if !s.clients()[0].sock.CanIdle() { // each connection has a goroutine
		each = 16 << 10
	}
	require.Less(t, bytes, each)

	const pings = 1000
	reads := s.stats.reads.Load()
	wakeups := testenv.Wakeups(func() {
		for range pings {
			p.do("PING", "+PONG\r\n")
		}
	})
	require.Less(t, wakeups/pings, int64(numIdleClients/20))
	require.Less(t, s.stats.reads.Load()-reads, int64(numIdleClients))

	p.send("CLIENT LIST\r\n")
	require.Greater(t, len(p.bulk()), numIdleClients*100)
	leave()
	until(t, func() bool { return s.connected() == 1 })
	// The memory is released, except for the goroutine descriptors that the Go runtime retains for reuse.
	until(t, func() bool { return (heap()-before)/numIdleClients < 1<<10 })
}

// BenchmarkPingBesideIdleConnections measures a round trip, which idle connections should not slow down.
func BenchmarkPingBesideIdleConnections(b *testing.B) {
	for _, idle := range []int{0, numIdleClients} {
		b.Run(fmt.Sprint("idle=", idle), func(b *testing.B) {
			_, addr := start(b, Options{MaxClients: 2 * numIdleClients})
			if idle > 0 {
				leave := startIdleClients(b, addr)
				defer leave()
			}
			p := dial(b, addr)
			for b.Loop() {
				p.do("PING", "+PONG\r\n")
			}
		})
	}
}
