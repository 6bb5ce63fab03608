package store_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// secret appears in the keys, values and errors of these tests, and must never be logged.
const secret = "hunter2"

// withLogger runs test in a synctest bubble with a log recorder, and checks that secret was not logged.
func withLogger(t *testing.T, test func(*testing.T, *oracle.LogBuffer)) {
	synctest.Test(t, func(t *testing.T) {
		h := new(oracle.LogBuffer)
		test(t, h)
		synctest.Wait()
		require.NotContains(t, h.String(), secret)
	})
}

func requireLogged(t *testing.T, h *oracle.LogBuffer, times int, text string) {
	t.Helper()
	synctest.Wait()
	require.Equal(t, times, h.Count(text), "unexpected number of occurrences of %q in the log:\n%s", text, h)
}

func TestLogsRecovery(t *testing.T) {
	for want, harm := range map[string]func([]byte) []byte{
		"snapshot_keys=2 log_records=5 position=7":          func(b []byte) []byte { return b },
		"incomplete write removed from the append-only log": func(b []byte) []byte { return b[:len(b)-len(b)/4] },
		"corrupt append-only log truncated":                 func(b []byte) []byte { return flipped(b, len(b)/2) },
	} {
		withLogger(t, func(t *testing.T, h *oracle.LogBuffer) {
			dir := t.TempDir()
			s := open(t, dir, store.Durability{Sync: store.SyncAlways})
			put(t, s, secret, "b")
			require.NoError(t, s.Save(t.Context()))
			put(t, s, secret, secret, secret, secret, secret)
			require.NoError(t, s.Close())
			snapshots, _ := filepath.Glob(filepath.Join(dir, "*.rsnap"))
			require.NoError(t, os.WriteFile(snapshots[0]+".tmp", []byte(secret), 0o600))
			logs, _ := filepath.Glob(filepath.Join(dir, "*.rlog"))
			b, err := os.ReadFile(logs[0])
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(logs[0], harm(b), 0o600))

			s, err = store.Open(dir, store.Options{Logger: h.Logger(), Durability: store.Durability{Repair: true}})
			require.NoError(t, err)
			require.Contains(t, h.String(), want, "the message must be logged before Open returns")
			requireLogged(t, h, 1, "incomplete snapshot file ignored")
			require.NoError(t, s.Close())
		})
	}
}

var errFull = fmt.Errorf("%s: %w", secret, syscall.ENOSPC)

func TestLogsDiskFailureOnce(t *testing.T) {
	withLogger(t, func(t *testing.T, h *oracle.LogBuffer) {
		files, err := vfs.OS(t.TempDir())
		require.NoError(t, err)
		disk := vfstest.NewFaults(files)
		s, err := store.OpenBackend(t.Context(), store.Options{Logger: h.Logger(), Durability: store.Durability{
			Sync: store.SyncAlways, Snapshots: snapdir.New(disk, snapdir.Options{}), Log: wal.Open(disk, wal.Options{})}})
		require.NoError(t, err)
		for round := range 2 {
			disk.Inject(func(vfstest.Call) error { return errFull })
			for range 100 {
				require.Error(t, types.NewString[string](s, secret).Set(t.Context(), secret))
				time.Sleep(time.Second)
			}
			requireLogged(t, h, round, "log works again")
			disk.Inject(nil)
			time.Sleep(time.Minute)
			requireLogged(t, h, 2*(round+1), syscall.ENOSPC.Error())
			for _, part := range []string{"append-only log", "snapshot"} {
				requireLogged(t, h, round+1, `ERROR msg="`+part+" failed")
				requireLogged(t, h, round+1, part+" works again")
			}
		}
		require.NoError(t, s.Close())
	})
}

type sleepyLog struct{ persist.Log }

func (l sleepyLog) Sync() error {
	time.Sleep(5 * time.Second)
	return l.Log.Sync()
}

func TestLogsSlowSync(t *testing.T) {
	withLogger(t, func(t *testing.T, h *oracle.LogBuffer) {
		s, err := store.OpenBackend(t.Context(), store.Options{Logger: h.Logger(), Durability: store.Durability{Log: sleepyLog{new(persist.MemoryLog)}}})
		require.NoError(t, err)
		put(t, s, secret)
		time.Sleep(time.Minute)
		requireLogged(t, h, 1, "fsync of the append-only log is slow")
		require.NoError(t, s.Close())
	})
}

func taking(d time.Duration) store.TxFunc {
	return func(context.Context, *store.Tx) error {
		time.Sleep(d)
		return errors.New(secret)
	}
}

func TestLogsSlowTransactions(t *testing.T) {
	for from, times := range map[time.Duration]int{0: 1, time.Second: 0, -1: 0} {
		withLogger(t, func(t *testing.T, h *oracle.LogBuffer) {
			s, ctx := newPrimary(t, store.Options{Logger: h.Logger(), SlowTransaction: from}), t.Context()
			w, err := s.Watch(ctx, secret)
			require.NoError(t, err)
			require.Error(t, s.Update(ctx, taking(99*time.Millisecond), secret))
			for kind, run := range map[string]func(context.Context, store.TxFunc, ...string) error{"update": s.Update, "view": s.View, "watch": w.Update} {
				require.Error(t, run(ctx, taking(100*time.Millisecond), secret))
				requireLogged(t, h, times, "kind="+kind+" took=100ms")
			}
			requireLogged(t, h, 3*times, "logger_test.go:")
		})
	}
}

type leakyFollower struct{ replicate.Follower }

func (leakyFollower) Append(_ context.Context, list []persist.Record) error {
	return fmt.Errorf("cannot take %s", list[0].Effects)
}

func TestLogsFollowerChanges(t *testing.T) {
	withLogger(t, func(t *testing.T, h *oracle.LogBuffer) {
		s := newPrimary(t, store.Options{Logger: h.Logger()})
		good := follow(t, s, newFollower(t, nil).Follower(), replicate.Options{})
		bad := follow(t, s, leakyFollower{newFollower(t, nil).Follower()}, replicate.Options{})
		requireLogged(t, h, 2, `"follower joined" full_sync=true`)
		good.stop()
		put(t, s, secret)
		<-bad.done
		require.ErrorContains(t, bad.err, secret)
		requireLogged(t, h, 1, "follower lost")
	})
}

type onWrite func()

func (f onWrite) Write(b []byte) (int, error) {
	f()
	return len(b), nil
}

func TestAHandlerMayUseAndCloseTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s *store.Store
		done := make(chan error)
		s = store.New(store.Options{Logger: slog.New(slog.NewTextHandler(onWrite(func() {
			done <- errors.Join(types.NewString[string](s, "k").Set(t.Context(), "1"), s.Close())
		}), nil))})
		require.Error(t, s.Update(t.Context(), taking(time.Second), "k"))
		require.NoError(t, <-done)
	})
}

func TestLogsTransactionThatBlocksOtherWork(t *testing.T) {
	for task, work := range map[string]func(ctx context.Context, s *store.Store) error{
		"write":    func(ctx context.Context, s *store.Store) error { return types.NewCounter(s, secret).Set(ctx, 1) },
		"read":     func(ctx context.Context, s *store.Store) error { return errorOf(s.Exists(ctx, secret)) },
		"snapshot": func(ctx context.Context, s *store.Store) error { return errorOf(s.Backup(ctx, io.Discard)) },
		"eviction": func(ctx context.Context, s *store.Store) error {
			s.SetMaxMemory(s.Stats().Memory/2, store.AllKeysLRU)
			return types.NewCounter(s, "other").Set(ctx, 1)
		},
	} {
		t.Run(task, func(t *testing.T) {
			withLogger(t, func(t *testing.T, h *oracle.LogBuffer) {
				s := store.New(store.Options{Logger: h.Logger()})
				defer time.Sleep(time.Hour)
				defer func() { _ = s.Close() }()
				require.NoError(t, types.NewString[[]byte](s, secret).Set(t.Context(), make([]byte, 10<<10)))
				begin(func() error { return holdFor(s.Update, time.Minute, secret) })
				begin(func() error { return work(t.Context(), s) })

				time.Sleep(time.Second)
				requireLogged(t, h, 0, "transaction blocks other work")
				time.Sleep(30 * time.Second)
				requireLogged(t, h, 1, "blocked="+task+" for=2s kind=update")
				require.Regexp(t, `func=[^=]*logger_test.go:`, h.String())
			})
		})
	}
}

func TestLogsTransactionThatOutlastsTimeouts(t *testing.T) {
	for d, want := range map[time.Duration]int{time.Second: 0, time.Minute: 1} {
		withLogger(t, func(t *testing.T, h *oracle.LogBuffer) {
			s := store.New(store.Options{Logger: h.Logger()})
			defer time.Sleep(time.Hour)
			defer func() { _ = s.Close() }()
			begin(func() error { return holdFor(s.View, d, secret) })
			for range 3 {
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				require.ErrorIs(t, types.NewCounter(s, secret).Set(ctx, 1), context.DeadlineExceeded)
				cancel()
			}
			time.Sleep(30 * time.Second)
			requireLogged(t, h, want, "blocked=write for=2s kind=view")
		})
	}
}

// holdFor holds keys for d, in a transaction that does not use them.
func holdFor(run transactor, d time.Duration, keys ...string) error {
	return run(context.Background(), func(context.Context, *store.Tx) error {
		time.Sleep(d)
		return nil
	}, keys...)
}
