package main

import (
	"bufio"
	"bytes"
	"os/exec"
	"path/filepath"
	"regexp"
	"sort"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
)

// wantSummary is the end of the program's output. Every order but the first is counted exactly once.
const wantSummary = "order 1 is given up after 3 tries\nsold: 57 spoons\nsold: 63 cups\nsold: 70 forks"

// sortedSummary returns the last four lines of out, sorted.
func sortedSummary(out string) string {
	lines := strings.Split(strings.TrimSpace(out), "\n")
	lines = lines[max(0, len(lines)-4):]
	sort.Strings(lines)
	return strings.Join(lines, "\n")
}

// TestRun runs the pipeline in virtual time, including the crash of a worker.
func TestRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := store.New(store.Options{})
		defer func() { require.NoError(t, s.Close()) }()
		var out bytes.Buffer
		require.NoError(t, run(t.Context(), s, &out))
		require.Equal(t, wantSummary, sortedSummary(out.String()))
		require.Equal(t, 3, strings.Count(out.String(), " fails at order 1: invalid number of pieces: 0\n"))
		left := regexp.MustCompile(`worker-2 fails at (order \d+): simulated crash of the worker\n`).FindStringSubmatch(out.String())
		require.NotNil(t, left, out.String())
		require.Contains(t, out.String(), "worker-1 has done "+left[1]+"\n")
		require.Equal(t, orders-1, strings.Count(out.String(), " has done "))
	})
}

// TestKilled kills the program twice with orders in progress, then runs it to completion twice. No order may be
// processed by two runs.
func TestKilled(t *testing.T) {
	if testing.Short() {
		t.Skip("not with -short: it kills and restarts processes")
	}
	dir := t.TempDir()
	program := filepath.Join(dir, "pipeline")
	built, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", program, ".").CombinedOutput()
	require.NoError(t, err, "%s", built)
	before := map[string]bool{}
	for _, most := range []int{3, 3, orders, orders} {
		cmd := exec.Command(program, "-dir", filepath.Join(dir, "data"))
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		var said strings.Builder
		done := 0
		for lines := bufio.NewScanner(out); lines.Scan(); {
			said.WriteString(lines.Text() + "\n")
			if _, order, ok := strings.Cut(lines.Text(), " has done "); ok {
				require.False(t, before[order], "%s was processed twice", order)
				before[order] = true
				if done++; done == most {
					require.NoError(t, cmd.Process.Kill())
				}
			}
		}
		if most < orders {
			require.ErrorContains(t, cmd.Wait(), "killed")
		} else {
			require.NoError(t, cmd.Wait())
			require.Equal(t, wantSummary, sortedSummary(said.String()))
		}
	}
}
