package store_test

import (
	"context"
	"fmt"
	"log/slog"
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
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
)

// withDefaultLog is like withLogger, but records slog.Default.
func withDefaultLog(t *testing.T, test func(*testing.T, *oracle.LogBuffer)) {
	h := oracle.DefaultLog(t)
	synctest.Test(t, func(t *testing.T) { test(t, h) })
	require.NotContains(t, h.String(), secret)
}

func TestDefaultLogOfHealthyStoreIsEmpty(t *testing.T) {
	withDefaultLog(t, func(t *testing.T, h *oracle.LogBuffer) {
		dir := t.TempDir()
		for range 2 {
			s, err := store.Open(dir, store.Options{MaxMemory: 1 << 20, Eviction: store.AllKeysLRU})
			require.NoError(t, err)
			for i := range 300 {
				require.NoError(t, types.NewString[[]byte](s, fmt.Sprint(i)).Set(t.Context(), make([]byte, 8<<10)))
			}
			require.EqualError(t, s.Update(t.Context(), taking(200*time.Millisecond)), secret)
			require.NoError(t, s.Save(t.Context()))
			require.NoError(t, s.Close())
		}
		require.Empty(t, h.String())
	})
}

func TestDefaultLogHonorsSlowTransaction(t *testing.T) {
	withDefaultLog(t, func(t *testing.T, h *oracle.LogBuffer) {
		s := store.New(store.Options{SlowTransaction: time.Second})
		require.EqualError(t, s.Update(t.Context(), taking(time.Second)), secret)
		requireLogged(t, h, 1, "reside: slow transaction")
	})
}

func TestDefaultLogHasFullDisk(t *testing.T) {
	withDefaultLog(t, func(t *testing.T, h *oracle.LogBuffer) {
		files, err := vfs.OS(t.TempDir())
		require.NoError(t, err)
		disk := vfstest.NewFaults(files)
		s, err := store.OpenBackend(t.Context(), store.Options{Durability: store.Durability{
			Sync: store.SyncAlways, Snapshots: snapdir.New(disk, snapdir.Options{}), Log: wal.Open(disk, wal.Options{}),
		}})
		require.NoError(t, err)
		disk.Inject(func(vfstest.Call) error { return errFull })
		require.Error(t, types.NewString[string](s, secret).Set(t.Context(), secret))
		requireLogged(t, h, 1, `ERROR msg="reside: append-only log failed"`)
		disk.Inject(nil)
		require.NoError(t, s.Close())
	})
}

type untrimmableLog struct{ persist.Log }

func (untrimmableLog) Trim(int64) error { return syscall.EACCES }

func TestDefaultLogHasFailedTrim(t *testing.T) {
	withDefaultLog(t, func(t *testing.T, h *oracle.LogBuffer) {
		s, err := store.OpenBackend(t.Context(), store.Options{Durability: store.Durability{
			Snapshots: new(persist.MemorySnapshots), Log: untrimmableLog{new(persist.MemoryLog)},
		}})
		require.NoError(t, err)
		put(t, s, secret)
		require.NoError(t, s.Save(t.Context()))
		requireLogged(t, h, 1, "cannot delete old records")
		require.NoError(t, s.Close())
	})
}

func TestDefaultLogHasFullStore(t *testing.T) {
	withDefaultLog(t, func(t *testing.T, h *oracle.LogBuffer) {
		overfill := func(s *store.Store) {
			for range 90 {
				require.ErrorIs(t, types.NewString[string](s, secret).Set(t.Context(), secret), store.ErrNoMemory)
				time.Sleep(time.Second)
			}
		}
		overfill(store.New(store.Options{MaxMemory: 1, Logger: slog.New(slog.DiscardHandler)}))
		overfill(redistest.New(t, redistest.Options{Store: store.Options{MaxMemory: 1}}).Store())
		require.Empty(t, h.String())

		overfill(store.New(store.Options{MaxMemory: 1}))
		overfill(store.New(store.Options{MaxMemory: 1, Eviction: store.VolatileLRU}))
		requireLogged(t, h, 4, "reside: store is full")
	})
}

func TestDefaultLogHasUpdateThatWaitsForItself(t *testing.T) {
	withDefaultLog(t, func(t *testing.T, h *oracle.LogBuffer) {
		s := store.New(store.Options{})
		outer, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := s.Update(outer, func(context.Context, *store.Tx) error {
			return types.NewString[string](s, secret).Set(outer, secret)
		}, secret)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Regexp(t, `blocks other work.* caller=.*logger_default_test.go:\d+.*In\(tx\)`, h.String())
	})
}
