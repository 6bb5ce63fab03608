package oracle

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/residedb/reside/internal/test/testenv"
)

// StartRedis starts a real redis-server on a free loopback port, without persistence, and stops it when the test
// ends. It finds the program with LookPath.
func StartRedis(t testing.TB, args ...string) (addr string) {
	t.Helper()
	return start(t, LookPath(t, "redis-server"), "", append([]string{"--enable-debug-command", "yes"}, args...))
}

// OtherVersions returns the names of the additional Redis and Valkey versions with which Reside exchanges data.
// .ci/servers fetches them.
func OtherVersions() []string {
	return []string{
		"redis-6.0", "redis-8.0", "redis-8.6", "redis-8.8", "redis-8.10", "redis-8.12",
		"valkey-8.1", "valkey-9.1", "valkey-9.2",
	}
}

// StartOther is like StartRedis for a server that .ci/servers fetches. If that server is missing, the test is skipped
// even in CI, because its package may be withdrawn.
func StartOther(t testing.TB, name string, args ...string) (addr string) {
	t.Helper()
	return StartOtherWithFile(t, name, "", args...)
}

// StartOtherWithFile is like StartOther for a server that first reads the given configuration file, unless that is "".
func StartOtherWithFile(t testing.TB, name, file string, args ...string) (addr string) {
	t.Helper()
	if !strings.HasPrefix(name, "redis-6.") {
		args = append([]string{"--enable-debug-command", "yes"}, args...)
	}
	path := OtherPath(t, name)
	if path == "" {
		t.Skip(name + " is not installed: run .ci/servers to fetch it")
	}
	return start(t, path, file, args)
}

// OtherPath returns the path of a server that .ci/servers fetches, or "" if it is missing.
func OtherPath(t testing.TB, name string) (path string) {
	t.Helper()
	path = testenv.ToolPath("servers/" + name)
	if _, err := os.Stat(path); err != nil || runtime.GOOS != "linux" {
		return ""
	}
	return path
}

func start(t testing.TB, bin, file string, args []string) (addr string) {
	t.Helper()
	port := FreePort(t)
	addr = net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	args = append([]string{"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no",
		"--dir", t.TempDir()}, args...)
	if file != "" {
		args = append([]string{file}, args...)
	}
	cmd := exec.Command(bin, args...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		shutdown(addr) // otherwise a child process could still be writing to the directory
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	if err := awaitServer(addr); err != nil {
		t.Fatal(err)
	}
	return addr
}

// shutdown sends SHUTDOWN NOSAVE FORCE to the server at addr, which also stops its child processes.
func shutdown(addr string) {
	if c, err := Dial(addr, 2); err == nil {
		_, _ = c.Do("SHUTDOWN", "NOSAVE", "FORCE")
		c.Close()
	}
}

// FreePort returns a free loopback port for a server that is about to start. It leaves a connection to the port
// in TIME_WAIT. For a minute the system then gives the port to no other test, while a server that sets
// SO_REUSEADDR, as Redis and Go do, can still listen on it.
func FreePort(t testing.TB) int {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer closeListener(l)
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_ = accepted.Close() // the side that closes first enters TIME_WAIT
	return l.Addr().(*net.TCPAddr).Port
}

// closeListener closes l and waits until its port refuses connections. A child process that another goroutine is
// starting keeps the socket open until it calls exec. A client could connect to it meanwhile, and would then be reset.
func closeListener(l net.Listener) {
	_ = l.Close()
	if runtime.GOOS == "windows" { // has no fork, and takes seconds to refuse a connection
		return
	}
	end := time.Now().Add(replyTimeout)
	for time.Now().Before(end) {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			return
		}
		_ = c.Close()
		time.Sleep(time.Millisecond)
	}
}

func awaitServer(addr string) error {
	end := time.Now().Add(replyTimeout)
	for time.Now().Before(end) {
		if c, err := Dial(addr, 2); err == nil {
			v, err := c.Do("PING")
			c.Close()
			if err == nil && (v.String() == "+PONG" || strings.HasPrefix(v.Text, "NOAUTH")) {
				return nil
			}
		}
		time.Sleep(2 * time.Millisecond)
	}
	return fmt.Errorf("oracle: timed out waiting for redis-server at %s to reply to PING", addr)
}
