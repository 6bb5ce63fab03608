//go:build unix

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

// TestReadOnly checks that the reading commands modify no file, even if opening the store would repair its log.
func TestReadOnly(t *testing.T) {
	sh := newShell(t)
	s := sh.serveFilled()
	s.do("SAVE", "SET late 1", "SET gone 1 PX 1")
	s.stop(syscall.SIGKILL)
	segment := sh.find("data/*.rlog")
	sh.write(segment, sh.read(segment)+"torn")
	require.NoError(t, os.Remove(sh.path("data/LOCK")))
	before := sh.files("data")
	for line, want := range map[string]string{
		"get data s": "hello", "get data late": "1", "get data l": `["a","b"]`, `get data "\xff\n"`: "\x00\xfe", "get data help --db 3": "three",
		"keys data s*": "s\nset", "keys data --type hash": "h", "keys data ??": `"\xff\n"`, "keys data --db 3": "help",
	} {
		require.Equal(t, want+"\n", sh.ok(line), line)
	}
	sh.requireOutput(exitNo, "get data gone", `key "gone" does not exist`)
	sh.requireOutput(exitNo, "get data s --db 99", "database 99")
	sh.requireOutput(0, "inspect data", "database 0: 8 keys\ndatabase 3: 1 keys\n")
	sh.requireOutput(0, "verify data", "all is well")
	sh.requireOutput(0, "log data", "late")
	sh.requireOutput(exitNo, "check data", "torn")
	sh.ok("backup data b")
	require.Equal(t, before, sh.files("data"))
}

// TestReadWhileStoreIsRunning checks that get sees every acknowledged write while the server creates and deletes
// files.
func TestReadWhileStoreIsRunning(t *testing.T) {
	sh := newShell(t)
	s := sh.serveFilled()
	busy := sh.dial(s.addr)
	var rewriting sync.WaitGroup
	defer rewriting.Wait()
	defer busy.Close()
	rewriting.Go(func() {
		for err := error(nil); err == nil; _, err = busy.Do("SAVE") {
			_, _ = busy.Do("INCR", "other")
		}
	})
	for range 10 {
		n := s.do("INCR n")
		require.Equal(t, n[1:]+"\n", sh.ok("get data n"))
		sh.ok("inspect data")
	}
}

func TestBackupAndRestore(t *testing.T) {
	sh := newShell(t)
	s := sh.serve("--dir data --appendonly yes --databases 40")
	sh.ok("backup data empty")
	sh.requireOutput(0, "restore empty nothing", "restored 0 keys")
	s.do(append(slices.Clone(seedCommands), "SELECT 39", "SET far away")...)
	for name, begin := range map[string]string{"b": "RSNAP", "b.gz": "\x1f\x8b", "b.zst": "\x28\xb5\x2f\xfd"} {
		sh.ok("backup data " + name)
		whole := sh.read(name)
		require.Equal(t, begin, whole[:len(begin)])
		sh.write("renamed", whole)
		sh.requireOutput(0, "verify renamed", "9 keys")
		sh.requireOutput(0, "restore renamed of-"+name, "restored 9 keys")
		sh.ok("diff data of-" + name)
		sh.write("short", whole[:len(whole)-3])
		sh.requireOutput(exitNo, "verify short", "short")
		sh.requireOutput(exitFailure, "restore short none", "short")
		require.NoDirExists(t, sh.path("none"))
	}
	sh.requireOutput(exitFailure, "restore b data", "not empty")
	sh.stdin = sh.ok("backup data -")
	sh.ok("restore - piped")
	require.Equal(t, `"away"`, sh.serve("--dir piped --databases 40").do("SELECT 39", "GET far"))
}

func TestPastAndLog(t *testing.T) {
	sh := newShell(t)
	s := sh.serveFilled()
	s.stop(syscall.SIGKILL)
	before := time.Now().Format(time.RFC3339Nano)
	s = sh.serve("--dir data")
	s.do("BLPOP none 0.002", "SET s mistake")
	require.Equal(t, 12, strings.Count(sh.ok("log data --json"), "\n"), "expected each record to be printed once")
	require.Regexp(t, `^log-\S+  12  \S+\n    .*"s".*\n$`, sh.ok("log data --after 11"))
	for _, point := range []string{"--position 11", "--time " + before, "--base p --position 11"} {
		sh.requireOutput(0, "past data p "+point, "position 11")
		require.Equal(t, "hello\n", sh.ok("get p s"))
	}
	sh.requireOutput(exitFailure, "past data p --position 13", "missing")
	s.do("CONFIG SET appendonly no", "SET s unlogged")
	before = time.Now().Format(time.RFC3339Nano)
	s.do("BLPOP none 0.002", "SAVE")
	require.Equal(t, "unlogged\n", sh.ok("get data s"))
	sh.requireOutput(exitFailure, "past data p --time "+before, "missing")
}

func flipped(s string, at int) string { return s[:at] + string([]byte{^s[at]}) + s[at+1:] }

func TestFixOwnLog(t *testing.T) {
	sh := newShell(t)
	s := sh.serveFilled()
	sh.requireOutput(exitFailure, "fix data", "in use")
	s.stop(syscall.SIGTERM)
	segment := sh.find("data/*.rlog")
	whole := sh.read(segment)
	sh.write("torn/"+filepath.Base(segment), whole+"half")
	sh.requireOutput(exitNo, "check torn", "4 bytes")
	sh.requireOutput(0, "fix torn", ".cut")
	sh.ok("check torn")
	sh.ok("diff data torn")

	damaged := flipped(whole, strings.Index(whole, "three"))
	sh.write(segment, damaged)
	for _, command := range []string{"check", "verify", "inspect", "log"} {
		sh.requireOutput(exitNo, command+" data", filepath.Base(segment))
	}
	sh.requireOutput(exitFailure, "get data s", "corrupt")
	sh.requireOutput(0, "fix data", "fixed")
	require.Equal(t, damaged, sh.read(segment+".damaged"))
	require.Contains(t, sh.read(segment+".cut"), "hree")
	sh.requireOutput(0, "check data", "10 records")

	s = sh.serve("--dir torn")
	require.Equal(t, `"hello"`, s.do("SAVE", "GET s"))
	s.stop(syscall.SIGTERM)
	require.Equal(t, "half", sh.read(sh.find("torn/*.cut")))
	saved := sh.find("torn/*.rsnap")
	sh.write(saved, flipped(sh.read(saved), len(sh.read(saved))-100))
	before := sh.files("torn")
	sh.requireOutput(exitNo, "fix torn", "restore it from a backup")
	sh.requireOutput(exitFailure, "get torn s", filepath.Base(saved))
	require.Equal(t, before, sh.files("torn"))
}

// commands encodes lines in the AOF format.
func commands(lines ...string) string {
	var w wire.Writer
	for _, line := range lines {
		w.Array(len(words(line)))
		for _, word := range words(line) {
			w.BulkString(word)
		}
	}
	return string(w.Buf)
}

// redisCheckAOF runs redis-check-aof with the arguments in line and reports whether it succeeded.
func (sh *shell) redisCheckAOF(line string) bool {
	cmd := exec.Command(oracle.LookPath(sh, "redis-check-aof"), words(line)...)
	cmd.Dir, cmd.Stdin = sh.dir, strings.NewReader("y\n")
	return cmd.Run() == nil
}

func TestCheckAndFixAsRedis(t *testing.T) {
	testenv.Slow(t)
	sh := newShell(t)
	set := commands("SET a 1")
	whole := "#TS:1700000000\r\n" + set + "#TS:1700000005\r\n" + commands("MULTI", "INCR a", "ODD.COMMAND", "EXEC") + set
	cases := []string{
		"", whole, whole + "\x00\x00", set + "garbage\r\n" + set, set + "\r\n" + set, set + commands("EXEC"), set[:9], set + "#TS:17",
		set + commands("MULTI", "MULTI", "EXEC"), flipped(whole, strings.Index(whole, "$11")),
	}
	for n := 1; n < len(whole); n += 9 {
		cases = append(cases, whole[:n])
	}
	for i, data := range cases {
		name := fmt.Sprint(i, ".aof")
		sh.write(name, data)
		sh.write("theirs.aof", data)
		if sh.redisCheckAOF("theirs.aof") {
			sh.ok("check " + name)
			continue
		}
		sh.exits(exitNo, "check "+name)
		sh.ok("fix " + name)
		require.True(t, sh.redisCheckAOF("--fix theirs.aof"))
		require.Equal(t, sh.read("theirs.aof"), sh.read(name), "%q", data)
		require.Equal(t, data, sh.read(name)+sh.read(name+".cut"))
	}
	sh.write("2.aof", whole)
	sh.write("theirs.aof", whole)
	sh.requireOutput(0, "fix 2.aof --until 1700000002", "2.aof.cut2")
	require.True(t, sh.redisCheckAOF("--truncate-to-timestamp 1700000002 theirs.aof"))
	require.Equal(t, sh.read("theirs.aof"), sh.read("2.aof"))
	sh.write("notes.txt", "milk\n")
	sh.exits(exitNo, "fix notes.txt")
	require.Equal(t, "milk\n", sh.read("notes.txt"))
}

// writeRedisData copies the files of a real Redis into each of dirs: a dump with the keys of seedCommands, and an
// AOF with one more key.
func (sh *shell) writeRedisData(dirs ...string) {
	own := sh.TempDir()
	r := sh.dial(oracle.StartRedis(sh, "--dir", own, "--appendonly", "yes", "--appendfsync", "always"))
	r.do(append(slices.Clone(seedCommands), "SAVE", "SET late 1")...)
	for _, dir := range dirs {
		require.NoError(sh, os.CopyFS(sh.path(dir), os.DirFS(own)))
	}
}

func TestFixADirectoryOfRedis(t *testing.T) {
	sh := newShell(t)
	sh.writeRedisData(".")
	sh.ok("check appendonlydir")
	last, manifest := sh.find("*/*.incr.aof"), sh.find("*/*.manifest")
	whole := sh.read(last)
	sh.write(last, whole+"*2\r\n")
	sh.requireOutput(exitNo, "check "+manifest, "unfinished")
	sh.ok("fix appendonlydir")
	require.Equal(t, whole, sh.read(last))
	require.True(t, sh.redisCheckAOF(manifest))

	sh.write(last, whole+"*2\r\n")
	sh.write("appendonlydir/next.aof", whole)
	sh.write(manifest, sh.read(manifest)+"file next.aof seq 9 type i\n")
	before := sh.files(".")
	sh.requireOutput(exitNo, "fix appendonlydir", "not the last")
	require.False(t, sh.redisCheckAOF("--fix "+manifest))
	require.Equal(t, before, sh.files("."))
}

func TestDirectoryOfClusterNodeIsRefused(t *testing.T) {
	for _, line := range []string{
		"backup node out.backup", "verify node", "inspect node", "log node", "check node", "fix node",
		"keys node", "get node key", "summary node", "convert node out.rdb", "merge node -o out.rdb", "diff node node",
		"restore in.backup node", "past node out.backup --position 1", "past data out.backup --position 1 --archive node",
	} {
		t.Run(line, func(t *testing.T) {
			sh := newShell(t)
			sh.write("node/NODE", "")
			sh.write("node/LOCK", "")
			sh.write("data/LOCK", "")
			before := sh.files(".")
			sh.requireOutput(exitFailure, line, "node: the directory belongs to a cluster node")
			require.Equal(t, before, sh.files("."))
		})
	}
}

// TestCorruptionAroundCloseSnapshot corrupts first the log before the snapshot, and then the snapshot.
func TestCorruptionAroundCloseSnapshot(t *testing.T) {
	sh := newShell(t)
	s := sh.serve("--dir data --appendonly yes")
	s.do("SET first 1", "SET large "+strings.Repeat("x", 2<<20), "SET last 1")
	s.stop(syscall.SIGTERM)
	sh.ok("past data early --position 1")
	corrupt := func(name string) (restore func()) {
		intact := sh.read(name)
		sh.write(name, intact[:len(intact)-100]+"XXXX"+intact[len(intact)-96:])
		return func() { sh.write(name, intact) }
	}

	restore := corrupt(sh.find("data/log-*-" + strings.Repeat("0", 19) + "-*.rlog"))
	for _, command := range []string{"verify", "inspect", "check"} {
		sh.requireOutput(0, command+" data", "warning: the data is intact")
		require.NotContains(t, sh.ok(command+" data"), "all is well")
	}
	restore()

	snapshot := sh.find("data/*.rsnap")
	corrupt(snapshot)
	const remedy = "move the newest snapshot out of the directory"
	for _, command := range []string{"verify", "check", "fix"} {
		sh.requireOutput(exitNo, command+" data", remedy)
	}
	_, err := store.Open(sh.path("data"), store.Options{})
	require.ErrorIs(t, err, persist.ErrCorrupt)
	require.ErrorContains(t, err, remedy)
	require.NoError(t, os.Remove(sh.path(snapshot)))
	require.Equal(t, "1\n", sh.ok("get data last"))
}
