package bench

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bench/peak"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// peakOfStatus returns the peak resident memory in the text of /proc/PID/status, in MB.
func peakOfStatus(t *testing.T, status []byte) float64 {
	match := regexp.MustCompile(`VmHWM:\s+(\d+) kB`).FindSubmatch(status)
	require.NotNil(t, match, "%s", status)
	return float64(number(t, string(match[1]))) * 1024 / 1e6
}

// peakOfRedis sends the writes of a load to a new redis-server, and returns its peak.
func peakOfRedis(t *testing.T, l peak.Load) float64 {
	addr := oracle.StartRedis(t, l.RedisArgs()...)
	c := noError(dialRedis(addr))
	defer c.end()
	l.Commands(c.send)
	c.memory() // waits for the commands
	return peakOfStatus(t, noError(os.ReadFile(fmt.Sprintf("/proc/%d/status", serverAt(t, addr).pid))))
}

// TestProcessLoads is a smoke test of the loads with few elements.
func TestProcessLoads(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	for _, l := range peak.Loads() {
		t.Run(l.Name, func(t *testing.T) {
			require.NoError(t, l.Small().Run(t.TempDir()).Close())
			require.Positive(t, peakOfRedis(t, l.Small()))
		})
	}
}

// TestProcessTable measures the peak of a new process for each load, and checks Reside's thresholds.
func TestProcessTable(t *testing.T) {
	if !*tableFlag {
		t.Skip("measures for minutes; run with -table")
	}
	program := filepath.Join(t.TempDir(), "run")
	out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, "./peak/run").CombinedOutput()
	require.NoError(t, err, "%s", out)

	var r results
	for _, l := range peak.Loads() {
		if !selects(regexp.MustCompile(*onlyFlag), l.Name) {
			continue
		}
		t.Run(l.Name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), program, l.Name, t.TempDir())
			cmd.Env = append(os.Environ(), "GOGC=100", "GOMEMLIMIT=off")
			status, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", status)
			own := peakOfStatus(t, status)
			redis := peakOfRedis(t, l)

			r.samples = append(r.samples,
				sample{"Process", memoryKeys(l.Name, reside), 1, []value{{own, "MB"}}},
				sample{"Process", memoryKeys(l.Name, redisPeer), 1, []value{{redis, "MB"}}})
			require.LessOrEqual(t, own/redis, l.Threshold, "Reside needs %.0f MB, and redis-server %.0f", own, redis)
		})
	}
	report(t, ofProcess, r, 1)
}
