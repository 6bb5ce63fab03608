package interop

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
)

// TestSuitesOfLibraries runs tests that libraries ship, as they are but for the server's address.
func TestSuitesOfLibraries(t *testing.T) {
	testenv.SkipShort(t, "runs the go command, which builds in the usual way")
	server := func(t *testing.T) string { return startReside(t, "") }
	for _, suite := range []struct {
		module, file, address string
		start                 func(*testing.T) (addr string)
	}{
		{"github.com/bsm/redislock", "redislock_test.go", "127.0.0.1:6379", server},
		{"github.com/ulule/limiter/v3", "drivers/store/redis/store_test.go", "localhost:6379", server},
		{"github.com/go-redis/redis_rate/v10", "rate_test.go", ":6379", startFrozenFake},
	} {
		t.Run(suite.module, func(t *testing.T) {
			t.Parallel()
			source := readSource(t, moduleDir(t, suite.module), suite.file)
			require.Equal(t, 1, strings.Count(source, suite.address))
			runSuite(t, map[string]string{"suite_test.go": strings.Replace(source, suite.address, suite.start(t), 1)})
		})
	}
}

// startFrozenFake serves a fake whose clock stands still. The tests of redis_rate allow 10 ms
// for several calls, which a busy machine does not keep.
func startFrozenFake(t *testing.T) (addr string) {
	clock := redistest.NewClock(time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC))
	return redistest.New(t, redistest.Options{Store: store.Options{Clock: clock}}).Addr()
}

// TestSuiteOfRedsync runs its tests of mutexes on up to eight fakes, in virtual time: they sleep for seconds, and
// give a server 25 ms to answer. They are inside its package, which is copied for them.
func TestSuiteOfRedsync(t *testing.T) {
	testenv.SkipShort(t, "runs the go command, which builds in the usual way")
	dir := moduleDir(t, "github.com/go-redsync/redsync/v4")
	files := map[string]string{
		"pools_test.go": readSource(t, "testdata/redsync", "pools_test.go"),
		"mutex_test.go": strings.ReplaceAll(readSource(t, dir, "mutex_test.go"), "t.Run(k, ", "v.run(t, k, "),
	}
	for _, name := range []string{"error.go", "mutex.go", "redsync.go", "scripts.go"} {
		files[name] = readSource(t, dir, name)
	}
	runSuite(t, files)
}

func readSource(t *testing.T, dir, name string) string {
	b, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	return string(b)
}

// moduleDir is where the source of a module is that this one requires.
func moduleDir(t *testing.T, module string) string {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	require.NoError(t, err)
	return strings.TrimSpace(string(out))
}

// runSuite runs the tests of some files in a module that requires what this one does, without what takes
// half a minute.
func runSuite(t *testing.T, files map[string]string) {
	dir := t.TempDir()
	files["go.mod"], files["go.sum"] = readSource(t, ".", "go.mod"), readSource(t, ".", "go.sum")
	for name, source := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(source), 0o600))
	}
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	runGo(t, dir, "mod", "edit", "-replace=github.com/residedb/reside="+root)
	requirePasses(t, runGo(t, dir, testenv.GoArgs("test", "-vet=off", "-count=1", "-timeout=3m", "-v", "-run=^Test", "-skip=ConcurrentAccess", ".")...))
}

// runGo runs the go command outside the work space, and returns what it prints.
func runGo(t *testing.T, dir string, args ...string) string {
	c := exec.CommandContext(t.Context(), "go", args...)
	c.Dir, c.Env = dir, append(os.Environ(), "GOWORK=off", "REDIS_URI=") // limiter's tests would rather go there
	out, err := c.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

// requirePasses fails if no test has run.
func requirePasses(t *testing.T, out string) {
	passed := strings.Count(out, "\n--- PASS")
	require.Positive(t, passed)
	t.Log(passed, "tests")
}

var withAsynq = flag.Bool("asynq", false, "fetch asynq and run its tests, which takes minutes")

// TestSuiteOfAsynq runs its tests as they are, on both servers, but for the one that calls a port at
// which it has started nothing. Many of them sleep, and go by the time of day.
func TestSuiteOfAsynq(t *testing.T) {
	if !*withAsynq {
		t.Skip("only with -asynq")
	}
	var module struct{ Dir string }
	require.NoError(t, json.Unmarshal([]byte(runGo(t, t.TempDir(), "mod", "download", "-json", "github.com/hibiken/asynq@v0.26.0")), &module))
	for name, addr := range map[string]string{"redis": oracle.StartRedis(t), "reside": startReside(t, "")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out := runGo(t, module.Dir, "test", "-count=1", "-p=1", "-v", "-run=^Test", "-skip=SchedulerWhenRedisDown", ".", "./internal/rdb", "-redis_addr="+addr)
			requirePasses(t, out)
		})
	}
}
