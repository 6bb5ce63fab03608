//go:build unix

package main

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

// TestSignalKeepsServingIfSnapshotFails checks that a signal does not discard writes that exist only in memory.
func TestSignalKeepsServingIfSnapshotFails(t *testing.T) {
	sh := newShell(t)
	s := sh.serve("--dir data --appendonly no")
	s.do("SET k v")
	require.NoError(t, os.Rename(sh.path("data"), sh.path("away")))
	require.NoError(t, s.cmd.Process.Signal(syscall.SIGTERM))
	node := oracle.NodeAt(t, s.addr)
	node.Until("the final snapshot fails", func() bool { return strings.Contains(s.out.String(), "keeps serving") })
	require.NoError(t, os.Rename(sh.path("away"), sh.path("data")))
	node.Until("writes resume", func() bool {
		v, err := s.Do("SET", "later", "1")
		return err == nil && v.Text == "OK"
	})
	s.stop(syscall.SIGTERM)
	require.Regexp(t, "level=WARN.*keeps serving.*final snapshot", s.out.String())
	require.Equal(t, "v\n", sh.ok("get data k"))
	require.Equal(t, "1\n", sh.ok("get data later"))
}

// TestSignalStopsBusyScript checks that the final snapshot does not wait for a script that never ends.
func TestSignalStopsBusyScript(t *testing.T) {
	sh := newShell(t)
	s := sh.serve("--dir data --busy-reply-threshold 50")
	s.do("SET k v")
	other := sh.dial(s.addr)
	require.NoError(t, s.Send("EVAL", "redis.call('SET', KEYS[1], 'partial') while true do end", "1", "k"))
	for busy := false; !busy; {
		v, err := other.Do("GET", "k")
		require.NoError(t, err)
		busy = strings.HasPrefix(v.Text, "BUSY")
	}
	s.stop(syscall.SIGTERM)
	require.Equal(t, "v\n", sh.ok("get data k"))
}

// TestConcurrentShutdowns checks that the server exits when several requests to stop overlap.
func TestConcurrentShutdowns(t *testing.T) {
	sh := newShell(t)
	s := sh.serve("--dir data --enable-debug-command yes")
	s.do("DEBUG POPULATE 200000", "SET k v")
	clients := []peer{sh.dial(s.addr), sh.dial(s.addr), s.peer}
	require.NoError(t, s.cmd.Process.Signal(syscall.SIGTERM))
	for _, c := range clients {
		_ = c.Send("SHUTDOWN") // fails if the server has already stopped
	}
	<-s.ended
	require.True(t, s.cmd.ProcessState.Success(), s.log.String())
	require.Equal(t, "v\n", sh.ok("get data k"))
}

func TestShutdownOptionsOfSignals(t *testing.T) {
	sh := newShell(t)
	s := sh.serve(`--dir data --save "" --shutdown-on-sigint save now`)
	s.do("SET k saved")
	s.stop(syscall.SIGINT)
	s = sh.serve("--dir data --appendonly no")
	s.do("SET k lost", "CONFIG SET shutdown-on-sigterm nosave")
	s.stop(syscall.SIGTERM)
	require.Equal(t, "saved\n", sh.ok("get data k"))
}

func TestSecondInterruptEndsWaitForReplicas(t *testing.T) {
	sh := newShell(t)
	s := sh.serve("--dir data --shutdown-timeout 1000")
	link, primary := oracle.StartProxy(t, s.addr), oracle.NodeAt(t, s.addr)
	replica := oracle.NodeAt(t, oracle.StartRedis(t))
	replica.Follow(link.Addr)
	replica.CatchUp(primary)
	link.Stall(true)
	s.do("SET k v")
	require.NoError(t, s.cmd.Process.Signal(syscall.SIGINT))
	primary.Until("the shutdown is waiting", func() bool {
		return strings.Contains(primary.Must("INFO server"), "shutdown_in_milliseconds")
	})
	s.stop(syscall.SIGINT)
	require.Equal(t, "v\n", sh.ok("get data k"))
}
