//go:build unix

package main

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

const (
	toBucket    = " --backup-to ../bucket --backup-interval 10ms"
	serveSocket = "serve --port 0 --unixsocket ../s" + toBucket // for a server that must not start
)

// newBucketShell returns a shell with the empty directory "bucket".
func newBucketShell(t *testing.T) *shell {
	sh := newShell(t)
	require.NoError(t, os.Mkdir(sh.path("bucket"), 0o700))
	return sh
}

// withBackup calls use with the store in "data", whose backup is in "bucket".
func (sh *shell) withBackup(use func(*store.Store)) {
	sh.inStore("data", store.Durability{Backup: store.Backup{To: bucket.Dir(sh.path("bucket"))}}, use)
}

func (sh *shell) set(s *store.Store, key string) {
	require.NoError(sh, types.NewString[string](s, key).Set(sh.Context(), "v"))
}

// awaitInfo waits until a field of INFO persistence has the given value.
func (s *served) awaitInfo(field, value string) {
	oracle.NodeAt(s.T, s.addr).Until(field+" is "+value, func() bool {
		return strings.Contains(s.do("INFO persistence"), field+":"+value+`\r`)
	})
}

// refusal sends line, checks that it fails, and returns the error.
func (p peer) refusal(line string) string {
	p.Helper()
	require.NoError(p, p.Send(words(line)...))
	v, err := p.Receive()
	require.NoError(p, err)
	require.Equal(p, byte('-'), v.Kind, line)
	return v.Text
}

func TestBackupDirectivesAreChecked(t *testing.T) {
	sh := newBucketShell(t)
	require.NoError(t, os.Symlink("bucket", sh.path("link")))
	for args, why := range map[string]string{
		"--backup-to bucket --appendonly no": `appendonly: must be "yes"`,
		"--dir new --backup-to .":            "must not be the data directory",
		"--dir bucket --backup-to ../link":   "must not be the data directory",
		"--backup-to missing":                "missing: no such file",
		"--backup-to s3://a:s3cret@b/c":      "reside-s3",
		"--backup-interval 5":                "positive duration",
		"--backup-retention 0s":              "positive duration",
		"--backup-take-over maybe":           "no, yes",
	} {
		sh.requireOutput(exitUsage, "serve --dry-run "+args, why)
	}
	sh.requireOutput(0, "serve --dry-run --backup-to bucket", "is inside the data directory")
	sh.requireOutput(0, `serve --dry-run --save "" --backup-to bucket --backup-retention 168h`,
		"(append-only log: on, save rules: 0). Continuous backup: bucket.")
	require.Len(t, sh.files("bucket"), 1)
}

func TestServeRestoresItsBackup(t *testing.T) {
	sh := newBucketShell(t)
	s := sh.serve("--dir first" + toBucket)
	s.do("SET k v")
	require.Contains(t, s.refusal("CONFIG SET appendonly no"), "the continuous backup needs the append-only log")
	require.Contains(t, s.do("MULTI", "CONFIG SET appendonly no", "EXEC"), "the continuous backup needs")
	s.awaitInfo("reside_backup_position", "1")
	s.awaitInfo("reside_backup_lag_ms", "0")
	s.stop(syscall.SIGTERM)

	s = sh.serve("--dir second" + toBucket)
	require.Equal(t, `"v"`, s.do("GET k"))
	s.stop(syscall.SIGTERM)

	// A server that has only read locks nobody out.
	sh.serve("--dir first" + toBucket).stop(syscall.SIGTERM)
	s = sh.serve("--dir second" + toBucket)
	s.do("SET k new")
	s.stop(syscall.SIGTERM)
	sh.requireOutput(exitFailure, serveSocket+" --dir first", "continued from another directory")

	s = sh.serve("--dir first")
	require.NotContains(t, s.do("INFO persistence"), "backup")
	s.do("CONFIG SET appendonly no")
	s.stop(syscall.SIGTERM)
}

func TestServeTakesOverABackup(t *testing.T) {
	sh := newBucketShell(t)
	old := sh.serve("--dir old" + toBucket)
	old.do("SET k v")
	old.awaitInfo("reside_backup_position", "1")

	_, log := sh.exits(exitFailure, serveSocket+" --dir new")
	require.Contains(t, log, `set "backup-take-over yes"`)
	require.NotRegexp(t, `Options\.|OpenBackup|OpenReadOnly`, log)

	s := sh.serve("--dir new --backup-take-over yes" + toBucket)
	require.Equal(t, `"v"`, s.do("GET k"))
	old.do("SET k lost")
	old.awaitInfo("reside_backup_status", "err")
	for _, line := range []string{"SET k v", "PING"} {
		require.Contains(t, old.refusal(line), "MISCONF Another server has taken over the continuous backup")
	}
	require.Equal(t, `"lost"`, old.do("GET k"))
	old.stop(syscall.SIGKILL)
	s.stop(syscall.SIGTERM)
}

func TestServeDuringAnOutageOfTheBucket(t *testing.T) {
	testenv.SkipShort(t, "waits for the last upload to time out")
	sh := newBucketShell(t)
	s := sh.serve("--dir data --maxmemory 1gb" + toBucket) // with a limit, PING checks the store's state
	require.NoError(t, os.Rename(sh.path("bucket"), sh.path("unmounted")))
	s.do("SET k v")
	s.awaitInfo("reside_backup_status", "err")
	s.do("PING", "SET k w")

	require.NoError(t, s.cmd.Process.Signal(syscall.SIGTERM))
	<-s.ended
	require.Equal(t, exitFailure, s.cmd.ProcessState.ExitCode())
	require.Contains(t, s.out.String(), "backup was not closed")
	require.Contains(t, s.log.String(), "the backup is incomplete")
}

func TestServeImportsOnlyWithoutABackup(t *testing.T) {
	sh := newBucketShell(t)
	sh.write("first/appendonly.aof", commands("SET k imported"))
	sh.ok("convert first/appendonly.aof first/dump.rdb")
	s := sh.serve("--dir first" + toBucket)
	require.Equal(t, `"imported"`, s.do("GET k"))
	require.Regexp(t, "took over .*dump.rdb", s.stop(syscall.SIGTERM), "backup-to must not change which file Redis would load")
	sh.ok("past bucket newest")
	require.Equal(t, "imported\n", sh.ok("get newest k"))

	sh.write("second/appendonly.aof", commands("SET k other"))
	before := sh.files(".")
	sh.requireOutput(exitUsage, serveSocket+" --dir second --dry-run", "move Redis's files away")
	sh.requireOutput(exitFailure, serveSocket+" --dir second", "move Redis's files away")
	sh.requireOutput(exitFailure, serveSocket+" --dir second --backup-to ../missing", "cannot read the backup")
	require.Equal(t, before, sh.files("."))
}

func TestCommandsReadABucket(t *testing.T) {
	sh := newBucketShell(t)
	sh.withBackup(func(s *store.Store) {
		sh.set(s, "a")
		sh.set(s, "b")
		require.NoError(t, s.SyncBackup(t.Context()))
		sh.requireOutput(0, "verify bucket", "no gaps, not closed")

		var saved bytes.Buffer
		must(s.Backup(t.Context(), &saved))
		require.NoError(t, s.Restore(t.Context(), &saved))
		require.NoError(t, s.SyncBackup(t.Context()))
		sh.set(s, "c")
	})
	before := sh.files("bucket")

	require.Regexp(t, `^all is well: position \d+, from \S+Z to \S+Z, gaps: 1 \(.*\), closed\n$`, sh.ok("verify bucket"))
	sh.requireOutput(0, "verify bucket --json", `"gaps":1,"closed":true`)
	sh.requireOutput(0, "past bucket newest", "as_of")
	require.Equal(t, "a\nb\nc\n", sh.ok("keys newest"))
	sh.requireOutput(0, "past bucket first --position 1", "first has position 1")
	require.Equal(t, "a\n", sh.ok("keys first"))
	_, log := sh.exits(exitFailure, "past bucket early --time 2001-01-01T00:00:00Z")
	require.Contains(t, log, "the backup begins at")
	require.NotContains(t, log, "--base")
	sh.requireOutput(exitUsage, "past bucket x --base first", "do not apply")
	sh.requireOutput(exitUsage, "past bucket x --position 0", "1 or greater")

	out, log := sh.exits(0, "log bucket --after 1")
	require.Regexp(t, `(?s)^log/\d+:0  2  .*"b".*"c"`, out)
	require.Contains(t, log, "gap from position 2")
	require.Equal(t, before, sh.files("bucket"))
}

func TestCommandsReadTheTablesOfABucket(t *testing.T) {
	sh := newBucketShell(t)
	sh.inStore("data", store.Durability{}, func(s *store.Store) { sh.addCustomers(s, 1) })
	sh.withBackup(func(s *store.Store) { // the schema is only in the snapshot
		require.NoError(t, s.SyncBackup(t.Context()))
		sh.addCustomers(s, 1)
	})
	_, want, _ := strings.Cut(sh.ok("log data --after "+sh.lastButOne("data")), "\n")
	require.Contains(t, want, "c2@x")
	require.Contains(t, sh.ok("log bucket"), want)
	sh.requireOutput(0, "verify bucket", "customers")
}

// lastButOne returns the position before the last transaction of the store in dir.
func (sh *shell) lastButOne(dir string) string {
	return fmt.Sprint(must(store.Verify(sh.Context(), sh.path(dir))).Position - 1)
}

func TestVerifyFindsABrokenBucket(t *testing.T) {
	const first, second = "bucket/log/00000000000000000001", "bucket/log/00000000000000000002"
	for why, corrupt := range map[string]func(*shell){
		"00002":   func(sh *shell) { sh.write(second, sh.read(second)[1:]) },
		"missing": func(sh *shell) { require.NoError(sh, os.Remove(sh.path(sh.find("bucket/snapshots/*")))) },
		"log/":    func(sh *shell) { require.NoError(sh, os.RemoveAll(sh.path("bucket/log"))) },
		"incomplete": func(sh *shell) {
			claim := sh.read(first)
			require.NoError(sh, os.RemoveAll(sh.path("bucket")))
			sh.write(first, claim)
		},
	} {
		t.Run(why, func(t *testing.T) {
			sh := newBucketShell(t)
			sh.inStore("data", store.Durability{}, func(s *store.Store) { sh.set(s, "a") })
			sh.withBackup(func(*store.Store) {})
			corrupt(sh)
			sh.requireOutput(exitNo, "verify bucket", why)
		})
	}
}

func TestOtherCommandsRefuseABucket(t *testing.T) {
	sh := newBucketShell(t)
	sh.withBackup(func(s *store.Store) { sh.set(s, "a") })
	sh.ok("backup data file")
	before := sh.files("bucket")
	for _, line := range []string{
		"get bucket a", "keys bucket", "inspect bucket", "backup bucket x", "restore file bucket", "restore bucket x",
		"check bucket", "fix bucket", "convert bucket x", "table list bucket", "table remove bucket t 1",
	} {
		sh.requireOutput(exitFailure, line, `"reside past"`)
	}
	sh.requireOutput(exitUsage, "serve --dir bucket --port 0 --unixsocket s", `"reside past"`)
	require.Equal(t, before, sh.files("bucket"))

	for _, line := range []string{"past URL x", "log URL", "verify URL", "get URL a", "inspect URL"} {
		sh.requireOutput(exitUsage, strings.Replace(line, "URL", "s3://a:s3cret@b/c", 1), "reside-s3")
	}
}

func TestCommandsAcceptADirectoryWithABackup(t *testing.T) {
	sh := newBucketShell(t)
	sh.withBackup(func(s *store.Store) { sh.addCustomers(s, 2) })
	sh.write("data/BACKUP.next", sh.read("data/BACKUP"))
	for _, line := range []string{
		"inspect data", "verify data", "log data", "check data", "fix data", "backup data x",
		"past data x --position 1", "table remove data customers 1", "serve --dry-run --dir data" + toBucket,
	} {
		sh.ok(line)
	}

	sh.withBackup(func(*store.Store) {})
	sh.ok("past bucket newest")
	require.Equal(t, lineOf(2), sh.ok("table find newest customers"))
}
