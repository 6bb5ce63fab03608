package main

import (
	"context"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster"
)

func TestSecondSignalEndsHandover(t *testing.T) {
	handover, stop := untilSecondSignal()
	defer stop()
	ended := func() bool { return handover.Err() != nil }
	require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGTERM))
	require.Never(t, ended, 50*time.Millisecond, time.Millisecond)
	require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGINT))
	require.Eventually(t, ended, testenv.HangTimeout, time.Millisecond)
}

func TestFailedHandoverIsNotAnInterruption(t *testing.T) {
	signaled, cancel := context.WithCancel(t.Context())
	cancel()
	var out strings.Builder
	a := &app{Console: &console.Console{Err: &out}, argsValid: true}
	require.Equal(t, exitFailure, a.report(signaled, cluster.ErrHandover))
	require.Contains(t, out.String(), "handover")
}
