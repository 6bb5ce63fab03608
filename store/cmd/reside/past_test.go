//go:build unix

package main

import (
	"bytes"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
)

// An archivedStore is the store in the directory "data", whose rewrite method archives its log in "archive". Its clock
// moves only with each write.
type archivedStore struct {
	*store.Store
	sh    *shell
	clock *redistest.Clock
}

func openArchived(sh *shell, clock *redistest.Clock) archivedStore {
	s, err := store.Open(sh.path("data"), store.Options{Clock: clock})
	require.NoError(sh, err)
	sh.Cleanup(func() { _ = s.Close() })
	return archivedStore{s, sh, clock}
}

// set sets the key "k", and returns the flag that selects the time of the write.
func (s archivedStore) set(value string) (timeFlag string) {
	s.clock.Advance(time.Second)
	require.NoError(s.sh, types.NewString[string](s.Store, "k").Set(s.sh.Context(), value))
	return " --time " + s.clock.Now().Format(time.RFC3339)
}

// rewrite archives the log, takes a snapshot, and waits until the log before it is only in the archive.
func (s archivedStore) rewrite() {
	testenv.LinkSegments(s.sh, s.sh.path("data"), s.sh.path("archive"))
	old := s.sh.find("data/*.rlog")
	require.Eventually(s.sh, func() bool {
		if err := s.Save(s.sh.Context()); err != nil {
			return false
		}
		_, err := os.Stat(s.sh.path(old))
		return err != nil
	}, testenv.HangTimeout, 10*time.Millisecond)
}

func pastClock() *redistest.Clock { return redistest.NewClock(time.Unix(1_700_000_000, 0)) }

// TestBackupWithExpiredKeysIsBase checks that the keys which expire while a backup is taken do not make it unusable
// for point-in-time recovery.
func TestBackupWithExpiredKeysIsBase(t *testing.T) {
	sh := newShell(t)
	s := openArchived(sh, pastClock())
	for i := range 20_000 {
		require.NoError(t, types.NewString[string](s.Store, fmt.Sprint("session:", i)).SetFor(t.Context(), fmt.Sprint(i), time.Hour))
	}
	sh.requireOutput(0, "backup data monday", "position 20000")
	s.set("tuesday")
	s.set("wednesday")
	sh.requireOutput(0, "past data tuesday --base monday --position 20001", "position 20001")
	sh.requireOutput(0, "past data p --base tuesday --position 20002", "position 20002")
	require.Equal(t, "wednesday\n", sh.ok("get p k"))
	require.Equal(t, "k\n", sh.ok("keys p"))
}

// TestPastAfterRestore follows the manual's steps for two mistakes in a row.
func TestPastAfterRestore(t *testing.T) {
	sh, clock := newShell(t), redistest.NewClock(time.Now().Add(time.Hour).Truncate(time.Second)) // after all backups
	s := openArchived(sh, clock)
	for range 9 { // so that later segments have higher numbers than those after the restore
		s.set("monday")
	}
	s.rewrite()
	sh.ok("backup data monday")
	first := s.set("first")
	s.set("mistake")
	s.rewrite()
	sh.requireOutput(exitFailure, "past data good"+first, "pass --base with an earlier backup, and --archive")
	sh.requireOutput(exitFailure, "past data good --base monday"+first, "pass --archive")
	sh.requireOutput(exitFailure, "past data good --base monday --time 1600000000", "was taken at 20")
	sh.requireOutput(0, "past data good --time 2999-01-01T00:00:00Z", "the time is in the future")
	require.NoError(t, s.Close())
	sh.requireOutput(exitFailure, "restore monday data", "move the directory away")
	sh.ok("past data good --base monday --archive archive --position 10")
	require.NoError(t, os.Rename(sh.path("data"), sh.path("old")))
	sh.ok("restore good data")
	sh.ok("backup data tuesday")

	s = openArchived(sh, clock)
	second := s.set("second")
	s.set("mistake")
	s.rewrite()
	sh.ok("past data good --base tuesday --archive archive" + second)
	require.Equal(t, "second\n", sh.ok("get good k"))
	sh.requireOutput(exitFailure, "past data good --base monday --archive archive"+second, "has since been restored")
	sh.requireOutput(0, "past data good --base monday --archive archive --position 10", "refers to the earlier data")
	sh.requireOutput(0, "past old good"+second, "log ends before the requested time")
	require.Regexp(t, `(?s)"monday".*"first".*"mistake".*"second".*"mistake"`, sh.ok("log archive"))
}

// TestPastWithoutDirectory checks the warning for an archive that lacks the end of the log.
func TestPastWithoutDirectory(t *testing.T) {
	sh := newShell(t)
	s := openArchived(sh, pastClock())
	first := s.set("first")
	s.set("archived")
	s.rewrite()
	last := s.set("last")
	sh.requireOutput(0, "past archive p"+first, `INFO msg="past state loaded" position=1 as_of=2023-11-14T22:13:21.000Z`)
	sh.requireOutput(0, "past archive p"+last, `later segments are missing" position=2 as_of=2023-11-14T22:13:22.000Z`)
}

// TestLogSkipsRestore checks that the position which Store.Restore takes is not reported as corruption.
func TestLogSkipsRestore(t *testing.T) {
	sh := newShell(t)
	s := openArchived(sh, pastClock())
	s.set("monday")
	var backup bytes.Buffer
	_, err := s.Backup(t.Context(), &backup)
	require.NoError(t, err)
	s.rewrite()
	require.NoError(t, s.Restore(t.Context(), &backup))
	s.set("tuesday")
	s.rewrite()
	sh.requireOutput(0, "log archive", "the log ends at position 1 and resumes at 3")
	sh.requireOutput(0, "log archive", "tuesday")
}
