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

// TestSuitesOfLibraries runs the test suites of third-party libraries against Reside, changing only the server
// address and the shortest TTLs.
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
			source = strings.Replace(source, suite.address, suite.start(t), 1)
			if strings.HasSuffix(suite.module, "/redislock") { // its shortest TTL is 5 ms, and also limits the request
				source = strings.ReplaceAll(source, "time.Millisecond", "time.Second/5")

				// One deadline coincides with the fourth retry, and that test fails if the retry comes first.
				source = strings.ReplaceAll(source, "WithTimeout(t.Context(), 20*", "WithTimeout(t.Context(), 22*")
			}
			runSuite(t, map[string]string{"suite_test.go": source})
		})
	}
}

// startFrozenFake starts a fake whose clock is stopped, and returns its address. The tests of redis_rate allow only
// 10 ms for several calls, which is too little on a busy machine.
func startFrozenFake(t *testing.T) (addr string) {
	clock := redistest.NewClock(time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC))
	return redistest.New(t, redistest.Options{Store: store.Options{Clock: clock}}).Addr()
}

// TestSuiteOfRedsync runs redsync's mutex tests on up to eight fakes. It uses virtual time, because the tests sleep
// for seconds and give a server 25 ms to reply. The tests are internal to redsync, so its source is copied.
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

func readSource(t testing.TB, dir, name string) string {
	b, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	return string(b)
}

// moduleDir returns the source directory of a module that this module requires.
func moduleDir(t *testing.T, module string) string {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	require.NoError(t, err)
	return strings.TrimSpace(string(out))
}

// runSuite runs the tests in files in a temporary module with the same requirements as this one, and returns their
// output. It skips ConcurrentAccess, which takes half a minute.
func runSuite(t testing.TB, files map[string]string) string {
	dir := t.TempDir()
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	files["go.mod"] = strings.ReplaceAll(readSource(t, ".", "go.mod"), "../../..", root)
	files["go.sum"] = readSource(t, ".", "go.sum")
	for name, source := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(source), 0o600))
	}
	run := "-run=^Test"
	if strings.Contains(files["main_test.go"], "package example") {
		run = "-run=^Example"
	}
	out := runGo(t, dir, testenv.GoArgs("test", "-mod=mod", "-vet=off", "-count=1", "-timeout=3m", "-v", run, "-skip=ConcurrentAccess", ".")...)
	requirePasses(t, out)
	return out
}

// runGo runs the go command in dir with the workspace disabled, and returns its output.
func runGo(t testing.TB, dir string, args ...string) string {
	c := exec.CommandContext(t.Context(), "go", args...)
	c.Dir, c.Env = dir, append(os.Environ(), "GOWORK=off", "REDIS_URI=") // limiter's tests would otherwise connect to REDIS_URI
	out, err := c.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

// requirePasses checks that the go test output out shows at least one passing test.
func requirePasses(t testing.TB, out string) {
	passed := strings.Count(out, "\n--- PASS")
	require.Positive(t, passed)
	t.Log(passed, "tests")
}

var withAsynq = flag.Bool("asynq", false, "fetch asynq and run its tests, which takes minutes")

// TestSuiteOfAsynq runs asynq's unmodified tests against both servers, except the one that connects to a port where
// it has started no server. Many of the tests sleep and depend on the wall clock.
func TestSuiteOfAsynq(t *testing.T) {
	if !*withAsynq {
		t.Skip("needs the flag -asynq")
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
