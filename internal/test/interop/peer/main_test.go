package main

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/types"
)

var released = flag.String("released", "", "this `program`, compiled against a released version")

// childVariable makes the test binary run main.
const childVariable = "RESIDE_PEER"

func TestMain(m *testing.M) {
	if os.Getenv(childVariable) == "" {
		os.Exit(m.Run())
	}
	main()
}

// A deployment is a server and the programs of two versions.
type deployment struct {
	backend.Backend
	old, new string
}

// TestMixedVersions shares locks, limits and queues between the processes of two versions. Without the flag -released,
// which .ci/promises sets, both are this version.
func TestMixedVersions(t *testing.T) {
	testenv.Slow(t)
	d := deployment{backend.Redis(t), cmp.Or(*released, os.Args[0]), os.Args[0]}
	t.Run("lock", d.testLock)
	t.Run("limiter", d.testLimiter)
	for name, c := range map[string]struct{ producers, workers []string }{
		"old to new": {[]string{d.old}, []string{d.new}},
		"new to old": {[]string{d.new}, []string{d.old}},
		"both":       {[]string{d.old, d.new}, []string{d.old, d.new}},
	} {
		t.Run("queue/"+name, func(t *testing.T) { d.testQueue(t, c.producers, c.workers) })
	}
}

// run runs a task in all programs at once, and returns the lines that they have printed.
func (d deployment) run(t *testing.T, task, name string, programs ...string) (lines []string) {
	ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
	defer cancel()
	outputs, results := make([]bytes.Buffer, len(programs)), make(chan error, len(programs))
	for i, program := range programs {
		cmd := exec.CommandContext(ctx, program, d.Addrs[0], task, name)
		cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), childVariable+"=1"), &outputs[i], os.Stderr
		require.NoError(t, cmd.Start())
		go func() { results <- cmd.Wait() }()
	}
	for range programs {
		require.NoError(t, <-results, task)
	}
	for i := range outputs {
		lines = append(lines, strings.FieldsFunc(outputs[i].String(), func(r rune) bool { return r == '\n' })...)
	}
	return lines
}

func (d deployment) testLock(t *testing.T) {
	s := d.Open(t)
	// The counter of the second lock is ahead of the clock, as if the clock had gone back.
	ahead := time.Now().Add(time.Hour).UnixMicro()
	require.NoError(t, types.NewString[int64](s, "reside:lock:{2}:token").Set(t.Context(), ahead))
	for name, last := range map[string]int64{"{1}": 0, "{2}": ahead} {
		d.run(t, "lock", name, d.old, d.new, d.old, d.new)
		tokens, err := types.NewList[int64](s, name+":tokens").Range(t.Context(), 0, -1)
		require.NoError(t, err)
		require.Len(t, tokens, 2*peers*rounds*perRound)
		for ; len(tokens) > 0; last, tokens = tokens[0], tokens[2:] {
			require.Equal(t, tokens[0], tokens[1], "expected one holder at a time")
			require.Greater(t, tokens[0], last)
		}
	}
}

func (d deployment) testLimiter(t *testing.T) {
	require.Len(t, d.run(t, "allow", "quota", d.old, d.new, d.old, d.new), quota.Rate)

	start := time.Now()
	admitted := len(d.run(t, "wait", "pace", d.old, d.new, d.old, d.new))
	allowed := pace.Burst + int(time.Since(start).Seconds()*float64(pace.Rate))
	require.GreaterOrEqual(t, admitted, peers*rounds*perRound/2)
	require.GreaterOrEqual(t, allowed, admitted)
}

// testQueue checks every attempt of every job. The first producer then requeues the dead letters, which fail again.
func (d deployment) testQueue(t *testing.T, producers, workers []string) {
	attempts := map[string]int{"plain": 1, "delayed": 1, "retried": 2, "failing": 3, "rejected": 1}
	runs := func(added []string) (lines []string) {
		for _, line := range added {
			for attempt := range attempts[strings.Fields(line)[1]] {
				lines = append(lines, fmt.Sprint(line, " ", attempt+1))
			}
		}
		return lines
	}
	added := d.run(t, "add", t.Name(), producers...)
	require.Len(t, added, jobs*len(producers))
	require.ElementsMatch(t, runs(added), d.run(t, "work", t.Name(), workers...))

	var dead []string
	for _, line := range added {
		if strings.HasSuffix(line, "failing") || strings.HasSuffix(line, "rejected") {
			dead = append(dead, line)
		}
	}
	require.ElementsMatch(t, dead, d.run(t, "requeue", t.Name(), producers[0]))
	require.ElementsMatch(t, runs(dead), d.run(t, "work", t.Name(), workers...))
}
