//go:build unix

package traffic

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
)

var rate = flag.Int("rate", 0, "the Updates per second of TestRecoversFromPauses, which is skipped without it")

const (
	warmUp      = 3 * time.Second
	pauseLength = 2 * time.Second
	maxRecovery = 5 * time.Second
	observation = maxRecovery + 2*time.Second // the time after each pause

	// A window is normal if none of its requests has timed out, and its 99th percentile is at most normalFactor times that
	// of the warm-up, or at most normalFloor. The floor allows for the scheduler's time slices and the garbage collector.
	normalFactor = 3
	normalFloor  = 30 * time.Millisecond
)

// TestRecoversFromPauses pauses a transaction on the hot key, the disk and the whole process, under a constant load.
func TestRecoversFromPauses(t *testing.T) {
	if *rate == 0 {
		t.Skip("measures wall time, so it needs an idle machine and the flag -rate; .ci/run -full soak runs it")
	}
	for name, policy := range map[string]store.Sync{"SyncEverySecond": store.SyncEverySecond, "SyncAlways": store.SyncAlways} {
		t.Run(name, func(t *testing.T) { testRecovery(t, policy) })
	}
}

func testRecovery(t *testing.T, policy store.Sync) {
	s, disk := openOnDisk(t, policy)
	pauses := []struct {
		name       string
		run        func()
		start, end time.Time
	}{
		{name: "transaction", run: func() { pauseTransaction(t, s) }},
		{name: "disk", run: func() { disk.pause(pauseLength) }},
		{name: "process", run: func() { pauseProcess(t) }},
	}

	l := &load{store: s, start: time.Now()}
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { l.run(ctx, *rate) })
	time.Sleep(warmUp)
	for i := range pauses {
		p := &pauses[i]
		p.start = time.Now()
		p.run()
		p.end = time.Now()
		time.Sleep(observation)
	}
	stop()
	wg.Wait()

	var usual []time.Duration
	for _, w := range l.between(l.start.Add(time.Second), pauses[0].start.Add(-window)) {
		usual = append(usual, w.hot...)
	}
	limit := max(normalFactor*p99(usual), normalFloor)
	t.Logf("the usual 99th percentile is %v", p99(usual))
	require.Less(t, p99(usual), shortTimeout, "expected the store to keep up before the first pause")

	for _, p := range pauses {
		recovery := recoveryTime(l.between(p.end, p.end.Add(observation)), limit)
		t.Logf("%s: normal again within %v", p.name, recovery)
		assert.LessOrEqual(t, recovery, maxRecovery, "expected normal latency after a pause of the %s", p.name)
	}

	var others []time.Duration
	for _, w := range l.between(pauses[0].start, pauses[0].end.Add(-window)) {
		others = append(others, w.other...)
	}
	t.Logf("beside the paused transaction, the 99th percentile for other keys is %v", p99(others))
	assert.LessOrEqual(t, p99(others), limit, "expected the transaction not to delay other keys")
	l.requireConsistent(t)
}

// recoveryTime returns an upper bound of the time from a pause until a second of normal windows begins. A single slow
// window after that is the machine's noise, whereas a store that has fallen behind has no such second.
func recoveryTime(windows []outcomes, limit time.Duration) time.Duration {
	const steady = int(time.Second / window)
	normal := 0
	for i, w := range windows {
		normal++
		if w.timeouts > 0 || p99(w.hot, w.other) > limit {
			normal = 0
		}
		if normal == steady {
			abnormal := i + 1 - steady
			return time.Duration(abnormal+1) * window // the first window begins up to one window after the pause
		}
	}
	return observation
}

func pauseTransaction(t *testing.T, s *store.Store) {
	assert.NoError(t, s.Update(t.Context(), func(context.Context, *store.Tx) error {
		time.Sleep(pauseLength)
		return nil
	}, hotKey))
}

// pauseProcess lets a shell stop this process, and resume it.
func pauseProcess(t *testing.T) {
	script := fmt.Sprintf("kill -STOP %[1]d; sleep %[2]v; kill -CONT %[1]d", os.Getpid(), pauseLength.Seconds())
	require.NoError(t, exec.CommandContext(t.Context(), "sh", "-c", script).Run())
}
