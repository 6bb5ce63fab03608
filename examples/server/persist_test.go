package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

// tearLogTail removes the last byte of the newest log file in dir.
func tearLogTail(t *testing.T, dir string) {
	t.Helper()
	var last string
	var size int64
	require.NoError(t, filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		require.NoError(t, err)
		if info, err := e.Info(); err == nil && strings.HasSuffix(e.Name(), ".rlog") {
			last, size = path, info.Size()
		}
		return nil
	}))
	require.NotEmpty(t, last)
	require.NoError(t, os.Truncate(last, size-1))
}

// TestDir checks that an acknowledged write survives a kill and restart.
func TestDir(t *testing.T) {
	dir := t.TempDir()
	flags := []string{"-dir", dir, "-appendfsync", "always"}
	p, said := launch(t, flags...)
	require.Empty(t, said, "expected no load message for an empty directory")
	require.Equal(t, "+OK", p.do("SET k v"))
	require.NoError(t, p.Process.Kill())
	require.Error(t, p.Wait())

	p, said = launch(t, flags...)
	require.Contains(t, said, "Loaded a snapshot of 0 keys and 1 later transactions in ")
	require.Equal(t, "$1", p.do("GET k"))
	require.Contains(t, startupError(t, flags...), "directory is in use")
	require.Equal(t, "+OK", p.do("SAVE"))
	p.stop(syscall.SIGTERM)

	p, said = launch(t, flags...)
	require.Contains(t, said, "Loaded a snapshot of 1 keys and 0 later transactions in ")
	require.Equal(t, "$1", p.do("GET k"))
	p.stop(syscall.SIGTERM)
}

// startupError runs a server that must fail to start, and returns its output.
func startupError(t *testing.T, flags ...string) string {
	t.Helper()
	out, err := exec.Command(program, append([]string{"-addr", ":0"}, flags...)...).CombinedOutput()
	var exit *exec.ExitError
	require.ErrorAs(t, err, &exit, "%s", out)
	require.Equal(t, 1, exit.ExitCode())
	return string(out)
}

func TestTornLog(t *testing.T) {
	dir := t.TempDir()
	p, _ := launch(t, "-dir", dir)
	require.Equal(t, "+OK", p.do("SET k v"))
	p.stop(syscall.SIGTERM)
	tearLogTail(t, dir)
	_, said := launch(t, "-dir", dir)
	require.Regexp(t, `Removed an incomplete write of [1-9]\d* bytes from the log, after transaction 1\n`, said)
}

// TestPersistenceFlags checks that CONFIG GET reflects the persistence flags.
func TestPersistenceFlags(t *testing.T) {
	p, _ := launch(t, "-dir", t.TempDir(), "-appendonly", "no", "-appendfsync", "no", "-save", "3600 1 300 100")
	cli := func(name string) string { return runClient(t, "", "redis-cli", "-p", p.port, "CONFIG", "GET", name) }
	require.Equal(t, "appendonly\nno\n", cli("appendonly"))
	require.Equal(t, "appendfsync\nno\n", cli("appendfsync"))
	require.Equal(t, "save\n3600 1 300 100\n", cli("save"))
	p, _ = launch(t, "-dir", t.TempDir())
	require.Equal(t, "appendonly\nyes\n", cli("appendonly"))
	require.Equal(t, "appendfsync\neverysec\n", cli("appendfsync"))
	require.Equal(t, "save\n\n", cli("save"))

	for _, flags := range []string{"-appendonly maybe", "-appendfsync sometimes", "-save 1"} {
		out, err := exec.Command(program, strings.SplitN(flags, " ", 2)...).CombinedOutput()
		require.Error(t, err, flags)
		require.Contains(t, string(out), "invalid value", flags)
	}
	require.Contains(t, startupError(t, "-appendonly", "yes"), "need -dir")
}

// TestShutdownCommand checks that SHUTDOWN saves a snapshot and SHUTDOWN NOSAVE does not.
func TestShutdownCommand(t *testing.T) {
	flags := []string{"-dir", t.TempDir(), "-appendonly", "no"}
	end := func(command string) {
		p, _ := launch(t, flags...)
		require.Equal(t, "+OK", p.do("SET "+strings.ReplaceAll(command, " ", "")+" v"))
		runClient(t, "", "redis-cli", append([]string{"-p", p.port}, strings.Fields(command)...)...)
		require.NoError(t, p.Wait(), "expected exit status 0")
	}
	end("SHUTDOWN")
	end("SHUTDOWN NOSAVE")
	p, _ := launch(t, flags...)
	require.Equal(t, "$1", p.do("GET SHUTDOWN"))
	require.Equal(t, "$-1", p.do("GET SHUTDOWNNOSAVE"))
}

// TestSignalWhileLoading checks that a signal during loading stops the program without an error.
func TestSignalWhileLoading(t *testing.T) {
	dir := t.TempDir()
	p, _ := launch(t, "-dir", dir)
	require.Equal(t, "+OK", p.do("SET k v"))
	require.Equal(t, "+OK", p.do("SAVE"))
	p.stop(syscall.SIGTERM)

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out strings.Builder
	o := parse([]string{"-addr", ":0", "-dir", dir})
	_, err := open(ctx, dir, o.store, &out)
	require.ErrorIs(t, err, context.Canceled)
	require.NoError(t, run(ctx, o, &out))
	require.Empty(t, out.String())
}

func TestPrintRecovery(t *testing.T) {
	var out strings.Builder
	printRecovery(&out, store.Recovered{Log: persist.Recovery{Position: 7, Records: 4, Torn: 30, Lost: 8}}, 1500*time.Microsecond)
	require.Equal(t, "Loaded a snapshot of 0 keys and 4 later transactions in 2ms\n"+
		"Removed an incomplete write of 30 bytes from the log, after transaction 7\n", out.String())
}
