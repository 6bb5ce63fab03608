//go:build unix

package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// fails sends line and checks that the reply is an error that contains text.
func (p peer) fails(line, text string) {
	p.Helper()
	v, err := p.Do(words(line)...)
	require.NoError(p, err)
	require.Equal(p, byte('-'), v.Kind, "%s: %s", line, v)
	require.Contains(p, v.Text, text, line)
}

func TestServeNamesEveryBadLine(t *testing.T) {
	sh := newShell(t)
	bad := []string{
		"loadmodule a.so", "loadmodule b.so", `masterauth "s3cret`, "dir", "include none", "include redis.conf",
		"maxmemory lots", "odd 1", "user ada +odd", "rename-command GET", "tls-port 1", "aclfile none",
	}
	sh.write("redis.conf", strings.Join(bad, "\n"))
	_, log := sh.exits(exitUsage, "serve redis.conf --timeout x --dry-run")
	require.Equal(t, len(bad), strings.Count(log, "redis.conf:"), log)
	require.Contains(t, log, "the command line: timeout")
	require.NotContains(t, log, "s3cret")
}

func TestServeAcceptsHarmlessLines(t *testing.T) {
	sh := newShell(t)
	sh.write("redis.conf", `locale-collate C
lua-replicate-commands yes
supervised upstart
propagation-error-behavior panic
shutdown-on-sigterm save now
oom-score-adj-values 1 2 3
latency-tracking-info-percentiles 50 90
io-threads 4
replica-ignore-maxmemory no
replica-ignore-maxmemory yes
aof-mapped-tail no
`)
	s := sh.serve("redis.conf")
	for name, want := range map[string]string{
		"supervised": "upstart", "shutdown-on-sigterm": "save now", "oom-score-adj-values": "1 2 3", "io-threads": "4",
		"latency-tracking-info-percentiles": "50 90", "aof-mapped-tail": "no", "protected-mode": "yes",
	} {
		require.Equal(t, want, s.config(name), name)
	}
	s.fails("CONFIG SET io-threads 2", "immutable")
}

func TestServeWarns(t *testing.T) {
	sh := newShell(t)
	for args, warning := range map[string]string{
		"":                                 "bind is not set",
		"--bind localhost --dir unmounted": "unmounted does not exist",
		"--bind * -::*":                    "protected mode rejects",
		"--bind localhost --requirepass s3cret --user default on nopass": "requirepass has no effect",
		"--bind localhost --pidfile missing/pid":                         "pidfile",
		"--bind * --protected-mode no":                                   "",
		"--bind * --user default on >s3cret":                             "",
		"--port 0 --unixsocket s":                                        "",
	} {
		_, log := sh.exits(0, "serve --dry-run "+args)
		require.Contains(t, log, warning, args)
		require.Equal(t, min(len(warning), 1), strings.Count(log, "\n"), log)
	}
}

func TestAOFLoadTruncatedNo(t *testing.T) {
	sh := newShell(t)
	const strict = " --appendonly yes --aof-load-truncated no"
	sh.write("data/appendonly.aof", commands("SET k v")+"*3\r\n")
	sh.requireOutput(exitFailure, "serve --port 0 --unixsocket s --dir data"+strict, "unfinished")
	s := sh.serve("--dir data --appendonly yes")
	s.do("SET k w")
	s.stop(syscall.SIGTERM)
	sh.serve("--dir data" + strict).stop(syscall.SIGTERM)
	log := sh.find("data/log-*.rlog")
	sh.write(log, sh.read(log)+"\x01\x02\x03")
	sh.requireOutput(exitFailure, "serve --port 0 --unixsocket s --dir data"+strict, "reside fix")
	require.Equal(t, `"w"`, sh.serve("--dir data").do("GET k"))
}

func TestLogLevelChanges(t *testing.T) {
	sh := newShell(t)
	s := sh.serve("--loglevel warning")
	s.do("CONFIG SET loglevel notice")
	s.stop(syscall.SIGTERM)
	require.NotContains(t, s.out.String(), "accepts connections")
	require.Contains(t, s.out.String(), "server stopped")
}

func TestServeUsersAndRenamedCommands(t *testing.T) {
	sh := newShell(t)
	sh.write("redis.conf", `user default on >s3cret ~* &* +@all
user ada on ">a b" ~a* +@all (+get ~b*)
acl-pubsub-default allchannels
rename-command FLUSHDB ""
rename-command FLUSHALL ""
rename-command MODULE ""
rename-command COMMANDLOG ""
rename-command dbsize count
`)
	s := sh.serve("redis.conf")
	s.fails("GET a", "NOAUTH")
	s.do(`AUTH ada "a b"`, "GET b", "PUBLISH channel message", "COUNT")
	s.fails("SET b 1", "NOPERM")
	for _, line := range []string{"FLUSHDB", "FLUSHALL", "DBSIZE"} {
		s.fails(line, "unknown command")
	}
	sh.requireOutput(exitUsage, "serve --user ada on --user ada off", "Duplicate user")
	sh.requireOutput(exitUsage, "serve --user ada on --aclfile users.acl", "cannot be combined")
}

// TestDefaultUserOfRedis60 covers a deviation from Redis 7, which gives this user no channels. CONFIG REWRITE
// of Redis 6.0 writes this line for a user without restrictions, and released versions of Reside read it so.
func TestDefaultUserOfRedis60(t *testing.T) {
	newShell(t).serve("--user default on nopass ~* +@all").do("PUBLISH channel message")
}

func TestServeACLFile(t *testing.T) {
	sh := newShell(t)
	const conf = "dir data\naclfile users.acl\n"
	sh.write("redis.conf", conf)
	sh.write("data/users.acl", "user ada on >s3cret +@all\n")
	s := sh.serve("redis.conf")
	s.do("AUTH ada s3cret", "ACL SETUSER bob on", "ACL SAVE", "CONFIG REWRITE")
	require.Contains(t, sh.read("data/users.acl"), "user bob on")
	require.Equal(t, conf, sh.read("redis.conf"))
}

// TestConfigRewriteOfUsers covers a deviation from Redis, which copies the users of included files into the main
// file and then refuses to start because they are duplicates.
func TestConfigRewriteOfUsers(t *testing.T) {
	sh := newShell(t)
	sh.write("more.conf", "user same on >a\nuser changed on >a\nuser deleted on >a\n"+
		"user default on nopass ~* &* +@all\n")
	const conf = "user own on >a\nuser gone on >a\ninclude more.conf\n"
	sh.write("redis.conf", conf)
	s := sh.serve("redis.conf")
	s.do("CONFIG REWRITE")
	require.Equal(t, conf, sh.read("redis.conf"))
	s.do("ACL SETUSER changed resetpass >s3cret", "ACL SETUSER new on >a", "ACL DELUSER deleted gone",
		"CONFIG SET requirepass b", "CONFIG REWRITE")
	s.stop(syscall.SIGTERM)
	require.NotRegexp(t, "same|gone|s3cret", sh.read("redis.conf"))
	s = sh.serve("redis.conf")
	s.fails("GET k", "NOAUTH")
	s.do("AUTH b", "AUTH own a", "AUTH same a", "AUTH changed s3cret", "AUTH new a")
	for _, line := range []string{"AUTH gone a", "AUTH deleted a", "AUTH changed a"} {
		s.fails(line, "WRONGPASS")
	}
}

func TestMistypedDirectiveHidesSecret(t *testing.T) {
	sh := newShell(t)
	sh.write("redis.conf", "requirepass=s3cret\nmasterauth:s3cret\n>s3cret ~*\n")
	_, stderr := sh.exits(2, "serve redis.conf --dry-run")
	require.Contains(t, stderr, "requirepass=...: unknown directive")
	require.NotContains(t, stderr, "s3cret")
}

func TestOverriddenPasswordIsReported(t *testing.T) {
	sh := newShell(t)
	sh.write("users.acl", "user default on >old ~* +@all\n")
	_, stderr := sh.exits(0, "serve --aclfile users.acl --requirepass new --dry-run")
	require.Contains(t, stderr, "requirepass has no effect")
	_, stderr = sh.exits(0, "serve --aclfile users.acl --requirepass old --dry-run")
	require.NotContains(t, stderr, "requirepass has no effect")
}

func TestDryRunAgreesWithStart(t *testing.T) {
	sh := newShell(t)
	sh.write("file", "text")
	sh.write("node/NODE", "RNODE\n")
	const base = "serve --port 0 --unixsocket s --dir data "
	refused := map[string]string{
		"--logfile missing/log":                    "logfile",
		"--logfile ../node":                        "logfile",
		"--logfile ../file/log":                    "logfile",
		"--unixsocket missing/s":                   "unixsocket",
		"--unixsocket ../file":                     "unixsocket",
		"--unixsocket " + strings.Repeat("s", 120): "unixsocket",
		"--dir ../file":                            "not a directory",
		"--dir ../file/data":                       "not a directory",
		"--dir ../node":                            "cluster node",
		"--dir ../broken":                          "broken symbolic link",
		"--logfile ../broken":                      "logfile",
		"--dir ../both --logfile ../both":          "is the data directory",
	}
	require.NoError(t, os.Symlink("missing/target", sh.path("broken")))
	if os.Geteuid() != 0 {
		require.NoError(t, os.Mkdir(sh.path("readonly"), 0o500))
		for _, flag := range []string{"--dir", "--logfile", "--unixsocket"} {
			refused[flag+" ../readonly/new"] = "permission denied"
		}
		require.NoError(t, os.Mkdir(sh.path("unreadable"), 0o300))
		out, err := sh.command(base + "--dir ../unreadable").CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(out), "cannot read the data directory")
	}
	sh.ok(base + "--logfile log --dry-run")
	require.NoDirExists(t, sh.path("data"))
	for flags, want := range refused {
		sh.requireOutput(exitUsage, base+flags+" --dry-run", want)
		require.Error(t, sh.command(base+flags).Run(), flags)
	}
	sh.requireOutput(exitUsage, "serve --port 7000 --debug-page :7000 --dry-run", "debug-page")
	sh.requireOutput(exitUsage, "serve --port 7000 --tls-port 7000 --dry-run", "must differ")

	home, err := filepath.EvalSymlinks(sh.path("."))
	require.NoError(t, err)
	sh.ok("serve --dir new --dry-run --logfile " + filepath.Join(home, "new", "log"))
	sh.serve("--dir new --unixsocket s")
	sh.ok("serve --dir new --unixsocket s --dry-run") // as before a restart
}

func TestMistakenDirectoryIsNotCreated(t *testing.T) {
	sh := newShell(t)
	for dir, want := range map[string]string{
		":memory:":          "no special meaning",
		"~/data":            "only a shell expands",
		"redis://localhost": "is a URL",
	} {
		sh.requireOutput(exitUsage, "serve --dry-run --dir "+dir, want)
		sh.requireOutput(exitUsage, "serve --port 0 --unixsocket s --dir "+dir, want)
		sh.requireOutput(exitFailure, "restore backup.rsnap "+dir, want)
	}
	files, err := os.ReadDir(sh.dir)
	require.NoError(t, err)
	require.Empty(t, files)
}

func TestQuotedArgumentsAreSplitAgain(t *testing.T) {
	sh := newShell(t)
	for line, rules := range map[string]string{`save "''"`: "0", `save '""'`: "0", `save "'1' 2"`: "2"} {
		sh.write("redis.conf", "save 5 5\n"+line)
		sh.requireOutput(0, "serve redis.conf --dry-run --json", `"save_rules":`+rules)
	}
}
