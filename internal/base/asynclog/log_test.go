package asynclog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

func TestRateLimitLogsLastRecord(t *testing.T) {
	for _, end := range []func(*Log){(*Log).Close, func(*Log) { time.Sleep(period); synctest.Wait() }} {
		synctest.Test(t, func(t *testing.T) {
			var h oracle.LogBuffer
			l := New(h.Logger(), 0)
			for i := range 100 {
				l.Emit("a", slog.LevelInfo, "often", "i", i)
			}
			l.Emit("b", slog.LevelInfo, "rare")
			l.Emit("b", slog.LevelDebug, "rare")
			l.Flush()
			require.Equal(t, burst, h.Count("often"))
			require.Equal(t, 1, h.Count("rare"))
			end(l)
			require.Equal(t, 1, h.Count("i=99 skipped=89"))
		})
	}
}

func TestBlockedHandlerDoesNotBlockEmit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		l := New(slog.New(slog.NewTextHandler(w, nil)), 0)
		for i := range 10 * maxQueued {
			l.Emit(fmt.Sprint(i%1000), slog.LevelInfo, "news")
		}
		require.Len(t, l.topics, maxTopics+1)
		l.Close()
		var h oracle.LogBuffer
		go func() { _, _ = io.Copy(&h, r) }()
		synctest.Wait()
		require.NoError(t, w.Close())
		require.InDelta(t, maxQueued, h.Count("news"), 1)
		require.NotZero(t, h.Count("log records dropped: handler too slow"))
	})
}

func TestCauseWithholdsUnknownErrors(t *testing.T) {
	known := errors.New("known")
	Register(known)
	for want, err := range map[string]error{
		"known":                         fmt.Errorf("secret: %w", known),
		"described":                     Describe(errors.New("secret"), "described"),
		"public 1: EOF":                 fmt.Errorf("%w secret %w", Errorf("public %d", 1), io.EOF),
		"write: " + syscall.EIO.Error(): &fs.PathError{Op: "write", Path: "secret", Err: syscall.EIO},
		"EOF: *errors.errorString (text withheld)": errors.Join(io.EOF, errors.New("secret")),
	} {
		require.Equal(t, want, Cause(err))
	}
}
