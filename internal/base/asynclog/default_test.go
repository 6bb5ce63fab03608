package asynclog_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

func TestDefaultModeFiltersLevels(t *testing.T) {
	own := new(oracle.LogBuffer)
	var logs []*asynclog.Log
	for _, logger := range []*slog.Logger{nil, own.Logger(), slog.New(slog.DiscardHandler), asynclog.PanicsOnly} {
		logs = append(logs, asynclog.New(logger, -1))
	}
	out := oracle.DefaultLog(t) // set after the logs were created
	require.Zero(t, testing.AllocsPerRun(10, func() { logs[0].Emit("topic", asynclog.Routine, "event", "n", 1) }))

	synctest.Test(t, func(*testing.T) {
		for _, l := range logs {
			for _, level := range []slog.Level{slog.LevelInfo, asynclog.Routine, asynclog.Retrying, slog.LevelWarn, slog.LevelError} {
				l.Emit("topic", level, "event")
			}
		}
	})
	require.Equal(t, 2, out.Count("\n"))
	require.Equal(t, 2, out.Count("reside: event"))
	require.Equal(t, 3, own.Count("level=WARN msg=event"))
}

func TestDefaultModeLogsOnlyLastingFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := oracle.DefaultLog(t)
		l := asynclog.New(nil, -1)
		failFor := func(seconds int) {
			for range seconds {
				l.Emit("topic", asynclog.Retrying, "failed")
				time.Sleep(time.Second)
			}
			l.Resolved("topic")
		}
		failFor(9)
		failFor(9)
		require.Empty(t, out.String())
		failFor(100)
		require.Equal(t, 2, out.Count(`level=WARN msg="reside: failed"`))
	})
}

func TestLogOutlivesBubbles(t *testing.T) {
	out := oracle.DefaultLog(t)
	l := asynclog.New(nil, -1)
	for range 2 {
		synctest.Test(t, func(*testing.T) {
			for range 20 {
				l.Emit("topic", slog.LevelError, "failed")
			}
		})
	}
	l.Close()
	require.Eventually(t, func() bool { return out.Count("skipped=29") == 1 }, testenv.HangTimeout, time.Millisecond)
}
