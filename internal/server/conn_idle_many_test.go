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
func startIdleClients(t *testing.T, addr string) (leave func()) {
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

// TestManyIdleConnections checks that 10,000 idle connections use bounded memory each and do not slow other
// clients.
func TestManyIdleConnections(t *testing.T) {
	testenv.SkipShort(t, "connects 10,000 times")
	each := int64(7_500)
	s, addr := start(t, Options{MaxClients: 2 * numIdleClients})
	p := dial(t, addr)
	ping := func() { p.do("PING", "+PONG\r\n") }
	alone := testenv.CPUCost(t, ping)
	before := heap()
	leave := startIdleClients(t, addr)
	require.Equal(t, numIdleClients+1, s.connected())
	bytes := (heap() - before) / numIdleClients
	t.Logf("%d bytes an idle connection", bytes)
	if !s.clients()[0].sock.CanIdle() { // each connection has a goroutine
		each = 16 << 10
	}
	require.Less(t, bytes, each)

	require.Less(t, testenv.CPUCost(t, ping), 20*alone)
	p.send("CLIENT LIST\r\n")
	require.Greater(t, len(p.bulk()), numIdleClients*100)
	leave()
	until(t, func() bool { return s.connected() == 1 })
	// The memory is released, except for the goroutine descriptors that the Go runtime retains for reuse.
	until(t, func() bool { return (heap()-before)/numIdleClients < 1<<10 })
}
