package bench

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// perfTarget is a target for Reside and the result of a peer on the machine where the target was set. On another
// machine it is enough to meet either the absolute target or the ratio to the peer, because hardware may favor one
// of the two.
type perfTarget struct{ own, peer float64 }

// maxDurableMillis returns the time limit in milliseconds for each operation, with redis-server as the peer.
func maxDurableMillis() map[string]perfTarget {
	return map[string]perfTarget{
		"load": {450, 1240}, "recover from the log": {700, 2000}, "rewrite the log": {500, 1200},
	}
}

// minDurableRates returns the minimum operations per second for each fsync policy, with buntdb as the peer.
func minDurableRates() map[string]perfTarget {
	return map[string]perfTarget{"set, log no": {800e3, 127e3}, "set, log everysec": {800e3, 125e3}, "set, log always": {60e3, 7.9e3}}
}

func measureDurables(t *testing.T, n, turns int) results {
	t.Helper()
	oracle.LookPath(t, "redis-server")
	var r results
	k := newDurableData(n)
	for range turns {
		r.samples = append(r.samples, k.measureEmbedded(t.TempDir())...)
		r.samples = append(r.samples, k.measureOnDisk(t.TempDir())...)
		r.samples = append(r.samples, measureTableRecovery(t.TempDir(), min(n, recordCount)))
		r.samples = append(r.samples, k.measureRedis(t.TempDir(), oracle.FreePort(t))...)
	}
	dir := t.TempDir()
	for _, synced := range []string{"everysec", "always"} {
		measure := func() []sample { return k.measureWriteRates(dir, synced) }
		r.samples = append(r.samples, repeat(ofDurables, turns, measure)...)
	}
	return r
}

// measureServed measures SET with redis-benchmark against Reside and redis-server with the log enabled. The servers
// run one at a time.
func measureServed(t *testing.T, n int) (all []sample) {
	t.Helper()
	for _, synced := range []string{"everysec", "always"} {
		for _, pipeline := range selectedDepths(t) {
			run := serverRun{pipeline, map[int]int{1: n, 16: 5 * n}[pipeline]}
			if synced == "always" {
				run.requests /= 4
			}
			work := "SET of 50 clients, " + synced
			if run.pipeline > 1 {
				work = "SET of 50 clients, pipelines of 16, " + synced
			}
			if !selects(regexp.MustCompile(*onlyFlag), work) {
				continue
			}
			speed := func(port int) float64 {
				speed, err := run.benchmark(port, "-t", "set", "-d", fmt.Sprint(valueLen))
				require.NoError(t, err)
				return speed
			}
			r := startRedisSynced(t.TempDir(), oracle.FreePort(t), true, synced)
			all = append(all, durableSample(work, n, redisPeer, speed(r.port), "op/s"))
			r.stop()
			port := oracle.FreePort(t)
			own := exec.Command(os.Args[0])
			own.Env = append(os.Environ(), fmt.Sprint(portOfServer, "=", port), dirOfServer+"="+t.TempDir(), syncOfServer+"="+synced)
			serve(t, own, port)
			all = append(all, durableSample(work, n, reside, speed(port), "op/s"))
			_ = own.Process.Kill()
		}
	}
	return all
}

// measureServedRows runs measureServed -turns times at full size.
func measureServedRows(t *testing.T) (all []sample) {
	t.Helper()
	for range *turnsFlag {
		all = append(all, measureServed(t, 200_000)...)
	}
	return all
}

// minWritePercent is the minimum write throughput during a snapshot, as a percentage of the normal throughput.
const minWritePercent = 40

// slowSaves returns a message for each limit that the snapshots of a million keys in r miss. The times are relative to
// that of SAVE on an idle redis-server in the same run.
func slowSaves(r results) (broken []string) {
	for work, most := range map[string]float64{"save": 0.25, "save while written to": 2.3} {
		if ratio := r.ratio("ms", durableKeys(work, durableCount, reside), durableKeys("save", durableCount, redisPeer)); ratio > most {
			broken = append(broken, fmt.Sprintf("%s: %.2f times redis-server's time, more than %.2f", work, ratio, most))
		}
	}
	if speed := median(r.pick("%", durableKeys("writers during it", durableCount, reside)...)); speed < minWritePercent {
		broken = append(broken, fmt.Sprintf("writers keep %.0f %% of their speed during a snapshot", speed))
	}
	return broken
}

// TestSaveLimits measures and checks only the snapshots of TestDurableTable.
func TestSaveLimits(t *testing.T) {
	if !*tableFlag {
		t.Skip("measures for a minute; run with -table")
	}
	oracle.LookPath(t, "redis-server")
	var r results
	k := newDurableData(durableCount)
	for range *turnsFlag {
		k.measureSnapshots(durableImpl{reside, openReside}, t.TempDir(), func(work string, v float64, unit string) {
			r.samples = append(r.samples, durableSample(work, k.count, reside, v, unit))
		})
		r.samples = append(r.samples, k.measureRedis(t.TempDir(), oracle.FreePort(t))...)
	}
	fmt.Println(durableTable(r))
	require.Empty(t, slowSaves(r))
}

// minRDBSpeedups returns the minimum speedups over redis-server for writing and reading RDB files. Each side reads
// its own file, whose keys are in the order of its own hash table. On identical files the speedup is larger; see
// the speed test in package rdb.
func minRDBSpeedups() map[string]float64 {
	return map[string]float64{"write an RDB file": 4, "read an RDB file": 2}
}

// minServedRatios returns the minimum SET throughput relative to redis-server. The values are 80% of the goals, to
// allow for variation between runs.
func minServedRatios() map[string]float64 {
	return map[string]float64{
		"SET of 50 clients, everysec": 0.8, "SET of 50 clients, always": 0.8,
		"SET of 50 clients, pipelines of 16, everysec": 1.04, "SET of 50 clients, pipelines of 16, always": 1.04,
	}
}

// TestServed is a smoke test of measureServed with few requests. With -table, it prints the server rows of the
// persistence table instead.
func TestServed(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	oracle.LookPath(t, "redis-benchmark")
	if *tableFlag {
		fmt.Println(durableTable(results{samples: measureServedRows(t)}))
		return
	}
	r := roundTrip(t, measureServed(t, 2000))
	for work := range minServedRatios() {
		require.Len(t, r.pick("op/s", durableKeys(work, 2000, reside)...), 1, work)
	}
}

// TestDurables is a smoke test of the persistence measurements with few keys.
func TestDurables(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	r := roundTrip(t, measureDurables(t, 10_000, 1).samples)
	for _, w := range durableWorks() {
		if !strings.HasPrefix(w.work, "SET") {
			require.Len(t, r.pick(w.unit, durableKeys(w.work, 10_000, reside)...), 1, w.work)
		}
	}
	for _, peer := range []string{boltPeer, pebblePeer} {
		require.Len(t, r.pick("ms", durableKeys(loadWork, 10_000, peer)...), 1, peer)
		require.Len(t, r.pick("op/s", durableKeys(setAlways, 10_000, peer)...), 1, peer)
	}
	require.Contains(t, durableTable(r), "| Load, 10000 keys | ")
}

// TestDurableTable compares snapshots and logs with other databases, and checks Reside's targets.
func TestDurableTable(t *testing.T) {
	if !*tableFlag {
		t.Skip("measures for minutes; run with -table")
	}
	r := measureDurables(t, durableCount, *turnsFlag)
	r.samples = append(r.samples, measureServedRows(t)...)
	report(t, ofDurables, r, *turnsFlag)
	require.Empty(t, slowDurables(r))
}

// slowDurables returns a message for each persistence target that r misses.
func slowDurables(r results) []string {
	broken := slowSaves(r)
	for work, most := range maxDurableMillis() {
		own, redis := median(r.pick("ms", durableKeys(work, durableCount, reside)...)), median(r.pick("ms", durableKeys(work, durableCount, redisPeer)...))
		if own > most.own && own > most.own/most.peer*redis {
			broken = append(broken, fmt.Sprintf("%s: %.0f ms, and redis-server %.0f ms", work, own, redis))
		}
	}
	for work, least := range minDurableRates() {
		own, other := median(r.pick("op/s", durableKeys(work, durableCount, reside)...)), median(r.pick("op/s", durableKeys(work, durableCount, bunt)...))
		if own < least.own && own < least.own/least.peer*other {
			broken = append(broken, fmt.Sprintf("%s: %.0f a second, and buntdb %.0f", work, own, other))
		}
	}
	for work, least := range minRDBSpeedups() {
		own, redis := median(r.pick("ms", durableKeys(work, durableCount, reside)...)), median(r.pick("ms", durableKeys(work, durableCount, redisPeer)...))
		if own*least > redis {
			broken = append(broken, fmt.Sprintf("%s: %.0f ms, and redis-server %.0f ms", work, own, redis))
		}
	}
	for work, least := range minServedRatios() {
		own, redis := median(r.pick("op/s", durableKeys(work, 200_000, reside)...)), median(r.pick("op/s", durableKeys(work, 200_000, redisPeer)...))
		if own < least*redis {
			broken = append(broken, fmt.Sprintf("%s: %.0f a second, and redis-server %.0f", work, own, redis))
		}
	}
	return broken
}
