package serve

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// logLines receives each record of a log.
type logLines chan string

func (l logLines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

func TestTLSReloader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		name := filepath.Join(t.TempDir(), "crt")
		write := func(text string) { require.NoError(t, os.WriteFile(name, []byte(text), 0o600)) }
		log := make(logLines, 100)
		expectLog := func(want ...string) {
			t.Helper()
			time.Sleep(10 * tlsPollInterval)
			require.Len(t, log, len(want))
			for _, text := range want {
				require.Contains(t, <-log, text)
			}
		}
		failures := make(chan error, 3)
		r := NewTLSReloader(func() []string { return []string{name, ""} }, func() (err error) {
			if len(failures) > 0 {
				err = <-failures
			}
			return err
		})
		logger := slog.New(slog.NewTextHandler(log, nil))
		hangups := make(chan os.Signal)

		write("changed before Start")
		stop := r.Start(hangups, logger)
		defer stop()
		time.Sleep(tlsPollInterval / 2) // from now on, the test runs between polls
		expectLog("reloaded")
		hangups <- syscall.SIGHUP
		expectLog("reloaded")

		for _, part := range []string{"a", "ab", "abc"} {
			write(part)
			time.Sleep(tlsPollInterval)
		}
		expectLog("reloaded")

		const block = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
		write(block + block[:40])
		expectLog("ends within a PEM block")
		hangups <- syscall.SIGHUP
		expectLog("ends within a PEM block")

		for range cap(failures) {
			failures <- errors.New("temporary")
		}
		write(block + block)
		expectLog("temporary", "reloaded")

		stop()
		r.OnlyOnHangup = true
		defer r.Start(hangups, logger)()
		write(block)
		expectLog()
	})
}

func TestTLSReloaderDoesNotReadStandardInput(t *testing.T) {
	_, err := inspectTLS([]string{"-"})
	require.ErrorContains(t, err, "not a regular file")
}
