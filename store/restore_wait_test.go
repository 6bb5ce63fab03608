package store_test

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// exportOf returns an RDB file with one key.
func exportOf(t *testing.T, key string) *bytes.Buffer {
	s := newPrimary(t, store.Options{})
	put(t, s, key)
	var b bytes.Buffer
	require.NoError(t, errorOf(s.Export(t.Context(), &b, store.ExportOptions{})))
	return &b
}

func TestReplacingDataHonorsContext(t *testing.T) {
	calls := map[string]func(context.Context, *testing.T, *store.Store) error{
		"Restore": func(ctx context.Context, t *testing.T, s *store.Store) error {
			return s.Restore(ctx, backupOf(t, newPrimary(t, store.Options{})))
		},
		"Import with Replace": func(ctx context.Context, t *testing.T, s *store.Store) error {
			return errorOf(s.Import(ctx, exportOf(t, "k"), store.ImportOptions{Replace: true}))
		},
		"Import": func(ctx context.Context, t *testing.T, s *store.Store) error {
			return errorOf(s.Import(ctx, exportOf(t, "k"), store.ImportOptions{}))
		},
	}
	for name, call := range calls {
		t.Run(name, func(t *testing.T) {
			inMemoryAndOnDisk(t, store.Options{}, func(t *testing.T, s *store.Store) {
				before := digest(t, s)
				end := hold(t, s.View, "k")
				time.AfterFunc(time.Minute, end)
				require.ErrorIs(t, call(within(t, time.Second), t, s), context.DeadlineExceeded)

				time.Sleep(time.Hour)
				require.Zero(t, s.Position())
				require.Equal(t, before, digest(t, s))
				put(t, s, "k")
			})
		})
	}
}

func TestImportDoesNotWaitForOtherKeys(t *testing.T) {
	inMemoryAndOnDisk(t, store.Options{}, func(t *testing.T, s *store.Store) {
		put(t, s, "k")
		time.AfterFunc(time.Minute, hold(t, s.View, "k"))
		require.Zero(t, duration(t, func() error {
			return errorOf(s.Import(t.Context(), exportOf(t, "other"), store.ImportOptions{}))
		}))
	})
}

func TestWaitingRestoreDoesNotStopWriters(t *testing.T) {
	inMemoryAndOnDisk(t, store.Options{}, func(t *testing.T, s *store.Store) {
		source := newPrimary(t, store.Options{})
		put(t, source, "restored")
		backup := backupOf(t, source)
		end := hold(t, s.View, "k")
		restored := make(chan error, 1)
		go func() { restored <- s.Restore(t.Context(), backup) }()
		synctest.Wait()

		for range 3 {
			time.Sleep(time.Minute)
			require.NoError(t, errorOf(types.NewCounter(s, "other").Incr(within(t, time.Second))))
			if err := s.Save(within(t, time.Second)); !errors.Is(err, store.ErrNoBackend) {
				require.NoError(t, err)
			}
		}

		end()
		require.NoError(t, <-restored)
		require.Equal(t, digest(t, source), digest(t, s))
	})
}

func TestRestoreOutlastsOverlappingViews(t *testing.T) {
	inMemoryAndOnDisk(t, store.Options{}, func(t *testing.T, s *store.Store) {
		backup := backupOf(t, s)
		views, stop := context.WithCancel(t.Context())
		defer time.Sleep(time.Minute)
		defer stop()
		for _, key := range []string{"a", "b"} {
			repeat(func() error {
				return s.View(views, func(context.Context, *store.Tx) error {
					time.Sleep(time.Second)
					return nil
				}, key)
			})
			time.Sleep(time.Second / 2)
		}
		require.NoError(t, s.Restore(within(t, 5*time.Minute), backup))
	})
}
