//go:build unix

package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/splitargs"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// The documented exit codes.
const (
	exitNo      = 1
	exitUsage   = 2
	exitFailure = 3
)

// program is the path of the reside binary that TestMain builds.
var program string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "reside")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	program = filepath.Join(dir, "reside")
	if out, err := exec.Command("go", testenv.GoArgs("build", "-o", program, ".")...).CombinedOutput(); err != nil {
		panic(string(out))
	}
	m.Run()
}

// shell runs the program in a temporary directory.
type shell struct {
	*testing.T
	dir   string
	stdin string
	env   []string
}

func newShell(t *testing.T) *shell {
	t.Parallel()
	return &shell{T: t, dir: testenv.SocketDir(t)}
}

func words(line string) []string {
	all, ok := splitargs.Words(line)
	if !ok {
		panic(line)
	}
	return all
}

func (sh *shell) command(line string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(sh.Context(), 2*time.Minute)
	sh.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, program, words(line)...)
	cmd.Dir, cmd.Stdin, cmd.Env = sh.dir, strings.NewReader(sh.stdin), append(os.Environ(), sh.env...)
	return cmd
}

// exits runs line and returns its output. It checks that the exit code is code and that no progress bar or panic
// was printed.
func (sh *shell) exits(code int, line string) (stdout, stderr string) {
	sh.Helper()
	var out, log strings.Builder
	cmd := sh.command(line)
	cmd.Stdout, cmd.Stderr = &out, &log
	_ = cmd.Run()
	require.Equal(sh, code, cmd.ProcessState.ExitCode(), "%s\n%s%s", line, &out, &log)
	require.NotRegexp(sh, "\r|panic", log.String(), line)
	return out.String(), log.String()
}

func (sh *shell) ok(line string) string {
	sh.Helper()
	out, _ := sh.exits(0, line)
	return out
}

// requireOutput runs line and checks the exit code, that the output contains what, and that it contains no
// password.
func (sh *shell) requireOutput(code int, line, what string) {
	sh.Helper()
	out, log := sh.exits(code, line)
	require.Contains(sh, out+log, what, line)
	require.NotContains(sh, out+log, "s3cret", line)
}

func (sh *shell) path(name string) string { return filepath.Join(sh.dir, name) }

func (sh *shell) write(name, content string) {
	require.NoError(sh, os.MkdirAll(filepath.Dir(sh.path(name)), 0o700))
	require.NoError(sh, os.WriteFile(sh.path(name), []byte(content), 0o640))
}

func (sh *shell) read(name string) string {
	sh.Helper()
	b, err := os.ReadFile(sh.path(name))
	require.NoError(sh, err)
	return string(b)
}

// find returns the lexically last file name that matches pattern.
func (sh *shell) find(pattern string) string {
	sh.Helper()
	names, _ := fs.Glob(os.DirFS(sh.dir), pattern)
	require.NotEmpty(sh, names, pattern)
	return slices.Max(names)
}

// files returns the modification time and content hash of every file under dir, by name.
func (sh *shell) files(dir string) map[string]string {
	all := map[string]string{}
	require.NoError(sh, fs.WalkDir(os.DirFS(sh.dir), dir, func(name string, e fs.DirEntry, err error) error {
		if all[name] = ""; err == nil && !e.IsDir() {
			info, _ := e.Info()
			all[name] = fmt.Sprint(info.ModTime(), sha256.Sum256([]byte(sh.read(name))))
		}
		return err
	}))
	return all
}

// peer is a connection to a server.
type peer struct {
	*testing.T
	*oracle.Client
	addr string
}

func (sh *shell) dial(addr string) peer {
	c, err := oracle.Dial(addr, 2)
	require.NoError(sh, err)
	sh.Cleanup(c.Close)
	return peer{sh.T, c, addr}
}

// do sends lines, checks that none fails, and returns the last reply.
func (p peer) do(lines ...string) (reply string) {
	p.Helper()
	for _, line := range lines {
		require.NoError(p, p.Send(words(line)...))
	}
	for _, line := range lines {
		v, err := p.Receive()
		require.NoError(p, err)
		reply = v.String()
		require.NotEqual(p, byte('-'), v.Kind, "%s: %s", line, reply)
	}
	return reply
}

// served is a running "reside serve".
type served struct {
	peer
	cmd      *exec.Cmd
	out, log oracle.LogBuffer
	ended    chan struct{}
}

// serve starts a server on a free port.
func (sh *shell) serve(args string) *served {
	sh.Helper()
	port := strconv.Itoa(oracle.FreePort(sh))
	s := &served{cmd: sh.command("serve " + args + " --port " + port), ended: make(chan struct{})}
	s.cmd.Stdout, s.cmd.Stderr = &s.out, &s.log
	require.NoError(sh, s.cmd.Start())
	go func() { _ = s.cmd.Wait(); close(s.ended) }()
	sh.Cleanup(func() { <-s.ended })
	for !answers("127.0.0.1:" + port) {
		select {
		case <-s.ended:
			require.Contains(sh, s.log.String(), port+": bind: address already in use")
			return sh.serve(args)
		case <-time.After(5 * time.Millisecond):
		}
	}
	s.peer = sh.dial("127.0.0.1:" + port)
	return s
}

func answers(addr string) bool {
	c, err := oracle.Dial(addr, 2)
	if err != nil {
		return false
	}
	defer c.Close()
	_, err = c.Do("PING")
	return err == nil
}

// stop sends the signal by, waits for the server to exit, and returns its standard error.
func (s *served) stop(by syscall.Signal) string {
	require.NoError(s, s.cmd.Process.Signal(by))
	<-s.ended
	require.Equal(s, by != syscall.SIGKILL, s.cmd.ProcessState.Success(), s.log.String())
	return s.log.String()
}

// seedCommands create keys of every type, with one transaction per write.
var seedCommands = []string{
	"SET s hello", `SET "\xff\n" "\x00\xfe"`, "RPUSH l a b", "SADD set 2 1", "HSET h f v", "ZADD z 0.1 a inf b", "XADD x 1-1 f v",
	"XGROUP CREATE x g 0", "XREADGROUP GROUP g ada STREAMS x >", "PEXPIREAT l 4102444800000", "SELECT 3", "SET help three", "SELECT 0",
}

// serveFilled starts a server in the directory "data" and runs seedCommands on it.
func (sh *shell) serveFilled() *served {
	s := sh.serve(`--dir data --appendonly yes --save ""`)
	s.do(seedCommands...)
	return s
}

func TestUsage(t *testing.T) {
	sh := newShell(t)
	for line, why := range map[string]string{
		"": "COMMANDS", "bakup": `"backup"`, "get data": "usage: reside get DATA KEY", "verify a b": "usage", "keys --odd a": "-odd",
		"get --db -1 a b": "negative", "keys --type text a": "-type", "convert a b.csv": "unknown output format", "merge a b": "--output",
		"merge a -o b --on-conflict any": "first or last", "past a b": "--position", "past a b --time 20261129": "zone",
		`backup "" b`: "DIR is empty", "fix a --until noon": "zone", "completion csh": "csh",
	} {
		sh.requireOutput(exitUsage, line, why)
	}
	for _, line := range []string{"get none k", "keys none", "inspect none", "backup none b", "verify none", "restore none d", "log none", "check none", "fix none", "diff none none"} {
		sh.requireOutput(exitFailure, line, "none: no such file")
	}
	sh.requireOutput(exitFailure, "verify .", "not the directory of a store")
	sh.requireOutput(exitFailure, "--json log none", `{"code":3,"error":`)
	require.Len(t, sh.files("."), 1)
}

func TestHelpAndCompletion(t *testing.T) {
	sh := newShell(t)
	offered := sh.ok("--generate-shell-completion")
	require.Contains(t, offered, "serve")
	for line := range strings.Lines(offered) {
		name, usage, _ := strings.Cut(strings.TrimSpace(line), ":")
		if name != "help" {
			sh.requireOutput(0, name+" --help", name+" - "+usage)
		}
	}
	for _, name := range []string{"bash", "zsh", "fish", "pwsh"} {
		sh.requireOutput(0, "completion "+name, "generate-shell-completion")
	}
	sh.requireOutput(0, "merge --on --generate-shell-completion", "--on-conflict")
	sh.requireOutput(0, "serve --max --generate-shell-completion", "--maxmemory-policy")
	sh.requireOutput(0, "serve --port 0 -- --generate-shell-completion", "--maxmemory-policy")
	sh.requireOutput(0, "version", runtime.Version())
	sh.requireOutput(0, "--version", "reside version")
}

func TestJSON(t *testing.T) {
	sh := newShell(t)
	s := sh.serveFilled()
	sh.requireOutput(0, "compare --json "+s.addr+" "+s.addr, `{"keys":8,"different":0}`)
	s.stop(syscall.SIGTERM)
	for _, c := range [][2]string{
		{"get data s", `{"key":"s","type":"string","value":"hello"}`}, {"keys data", `{"key":"l","type":"list","expires":"2100-01-01T00:00:00Z"}`},
		{"inspect data", `"databases":{"0":7,"3":1}`}, {"backup data b", `"position":11`}, {"verify b", `"keys":8`}, {"verify data", `"ok":true`},
		{"restore b new", `{"keys":8}`}, {"past data p --position 1", `"position":1}`}, {"log data", `"effects":[`}, {"convert b c.rdb", `"keys":8`},
		{"merge b p -o m", `"keys":8`}, {"summary b", `"name":"all","keys":8`}, {"check data", `"records":11`}, {"fix data", `"ok":true`},
		{"version", `"go":`}, {"serve --dry-run", `"listen":["localhost:6379"]`},
	} {
		out := sh.ok(c[0] + " --json")
		require.Contains(t, out, c[1])
		for line := range strings.Lines(out) {
			require.True(t, json.Valid([]byte(line)), line)
		}
	}
	sh.requireOutput(exitNo, "--json diff b p", `{"db":0,"key":{"base64":"/wo="},"only":"first"}`)
}
