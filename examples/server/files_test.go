package main

import (
	"bufio"
	"io"
	"net"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestOpenFileLimit connects more clients than the open file limit allows. The excess clients must receive an
// error, and the store must still be able to save.
func TestOpenFileLimit(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("there is no ulimit")
	}
	p, said := startCommand(t, exec.Command("sh", "-c", `ulimit -n 64 && exec "$0" "$@"`, program, "-addr", ":0", "-dir", t.TempDir()))
	require.Regexp(t, `^No more than \d\d clients at a time, not 10000: .*ulimit -n`, said)

	var served []net.Conn
	for range 100 {
		nc, err := net.Dial("tcp", "127.0.0.1:"+p.port)
		require.NoError(t, err)
		defer func() { _ = nc.Close() }()
		require.NoError(t, nc.SetDeadline(time.Now().Add(2*time.Minute)))
		_, err = io.WriteString(nc, "PING\r\n")
		require.NoError(t, err)
		reply, err := bufio.NewReader(nc).ReadString('\n')
		require.NoError(t, err, "client %d got no reply", len(served))
		if reply == "+PONG\r\n" {
			served = append(served, nc)
			continue
		}
		require.Equal(t, "-ERR max number of clients reached\r\n", reply)
	}
	require.Greater(t, len(served), 20)

	talk := bufio.NewReadWriter(bufio.NewReader(served[0]), bufio.NewWriter(served[0]))
	for _, ask := range []string{"SET k v", "SAVE", "BGREWRITEAOF"} {
		require.Regexp(t, `^\+`, roundTrip(t, talk, ask), ask)
	}
	for strings.Contains(roundTrip(t, talk, "INFO persistence"), "aof_rewrite_in_progress:1") {
		runtime.Gosched()
	}
	require.Contains(t, roundTrip(t, talk, "INFO persistence"), "aof_last_bgrewrite_status:ok")
	for _, nc := range served[1:] {
		require.NoError(t, nc.Close())
	}
	p.stop(syscall.SIGTERM)
}

// roundTrip sends an inline command and returns its reply, which must be a single line or a bulk string.
func roundTrip(t *testing.T, rw *bufio.ReadWriter, line string) string {
	t.Helper()
	_, err := rw.WriteString(line + "\r\n")
	require.NoError(t, err)
	require.NoError(t, rw.Flush())
	head, err := rw.ReadString('\n')
	require.NoError(t, err)
	size, isText := strings.CutPrefix(strings.TrimSpace(head), "$")
	if !isText {
		return head
	}
	n, err := strconv.Atoi(size)
	require.NoError(t, err)
	text := make([]byte, n+2)
	_, err = io.ReadFull(rw, text)
	require.NoError(t, err)
	return string(text)
}
