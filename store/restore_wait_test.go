package store_test

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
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
