//go:build !race && !invariants

package compat

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

// The command lines here work with the program reside of f41e63a. They are never changed to fit a later version.

// reside runs each subcommand of the reside program that works on files.
func (k release) reside(t *testing.T) {
	reside := func(args ...string) string { return k.run(t, "reside", args...) }
	dir, tmp := k.copyDirectory(t), t.TempDir()
	backup, out := filepath.Join(k.dir, "store.backup"), filepath.Join(tmp, "out.backup")
	v, err := store.Verify(t.Context(), dir)
	require.NoError(t, err)
	last := fmt.Sprint(v.Position - 1)

	key := k.keyInDatabase4()
	require.Equal(t, "in database 3\n", reside("get", dir, key, "--db", "4"))
	require.Equal(t, key+"\n", reside("keys", backup, key[:len(key)-1]+"?", "--db", "4", "--type", "string"))
	require.Contains(t, reside("--json", "inspect", dir), fmt.Sprint(v.Position))
	require.Regexp(t, "SwapDB|three:zcopy", reside("log", dir, "--after", last))
	require.Contains(t, reside("summary", backup, "--top", "1"), "biggest")
	require.Empty(t, reside("diff", dir, filepath.Join(k.dir, "store.rdb")))
	require.True(t, strings.HasPrefix(reside("version"), "reside "))
	for _, args := range [][]string{{"verify", dir}, {"verify", backup}, {"check", dir}, {"fix", dir}} {
		reside(args...)
	}
	for _, shell := range []string{"bash", "zsh", "fish", "pwsh"} {
		require.NotEmpty(t, reside("completion", shell))
	}

	restored := filepath.Join(tmp, "restored")
	reside("restore", backup, restored)
	for _, args := range [][]string{
		{"backup", dir, out},
		{"backup", restored, out},
		{"convert", filepath.Join(k.dir, "store.rdb"), out},
		{"merge", backup, dir, "--on-conflict", "first", "-o", out},
	} {
		reside(args...)
		k.requireFileContent(t, out, k.content)
		require.NoError(t, os.Remove(out))
	}
	reside("past", dir, out, "--position", last)
	k.requireFileContent(t, out, k.beforeLast())
}

// serve runs "reside serve" on the release's data directory, and compares the server with itself.
func (k release) serve(t *testing.T) {
	tmp := testenv.SocketDir(t)
	socket, config := filepath.Join(tmp, "socket"), filepath.Join(tmp, "redis.conf")
	require.NoError(t, os.WriteFile(config, []byte("port 0\nappendonly yes\nmaxmemory 1gb\n"), 0o600))
	args := []string{
		"serve", config, "--dir", k.copyDirectory(t), "--unixsocket", socket, "--unixsocketperm", "700", "--bind", "127.0.0.1",
		"--protected-mode", "yes", "--save", "", "--appendfsync", "always", "--databases", "16", "--maxclients", "100",
		"--pidfile", filepath.Join(tmp, "pid"), "--logfile", filepath.Join(tmp, "log"), "--loglevel", "warning",
		"--supervised", "no", "--enable-debug-command", "no", "--log-scripts", "no", "--daemonize", "no",
	}
	k.run(t, "reside", append(args, "--dry-run")...)

	server := exec.CommandContext(t.Context(), filepath.Join(k.bin, "reside"), args...)
	require.NoError(t, server.Start())
	var conn net.Conn
	var err error
	require.Eventually(t, func() bool {
		conn, err = net.Dial("unix", socket)
		return err == nil
	}, testenv.HangTimeout, 5*time.Millisecond)
	defer func() { _ = conn.Close() }()
	require.Contains(t, k.run(t, "reside", "compare", "unix:"+socket, "unix:"+socket, "--match", "*elsewhere", "--recheck", "0s"), "0 differ")
	_, err = io.WriteString(conn, "SELECT 4\r\nGET "+k.keyInDatabase4()+"\r\n")
	require.NoError(t, err)
	const want = "+OK\r\n$13\r\nin database 3\r\n"
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	replies, err := io.ReadAll(io.LimitReader(conn, int64(len(want))))
	require.NoError(t, err)
	require.Equal(t, want, string(replies))
	_, err = io.WriteString(conn, "SHUTDOWN\r\n")
	require.NoError(t, err)
	require.NoError(t, server.Wait())
}

// keyInDatabase4 returns a key that was set to "in database 3" before databases 3 and 4 were swapped.
func (k release) keyInDatabase4() string {
	return regexp.MustCompile(`"db":4,.*?"([a-z:]*elsewhere)"`).FindStringSubmatch(k.content)[1]
}
