package store_test

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestOpenRejectsEmptyName(t *testing.T) {
	t.Chdir(t.TempDir())
	_, err := store.Open("", store.Options{})
	require.ErrorIs(t, err, fs.ErrInvalid)
	files, err := os.ReadDir(".")
	require.NoError(t, err)
	require.Empty(t, files)
}

func TestShortRunsLeaveFewFiles(t *testing.T) {
	d := vfs.NewMem()
	for run := range int64(100) {
		s := openOn(t, d, store.Options{})
		n, err := types.NewCounter(s, "runs").Incr(t.Context())
		require.NoError(t, errors.Join(err, s.Close()))
		require.Equal(t, run+1, n)
		names, err := d.List()
		require.NoError(t, err)
		require.Less(t, len(names), 40)
	}
}

func TestVerifyDuringSnapshots(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	s := open(t, dir, store.Durability{})
	saved := make(chan error, 1)
	go func() {
		var err error
		for i := range testenv.Short(200, 50) {
			err = errors.Join(err, setNoise(ctx, s, i%10, i, 100_000), s.Save(ctx))
		}
		saved <- err
	}()
	for len(saved) == 0 {
		_, err := store.Verify(ctx, dir)
		require.NoError(t, err)
	}
	require.NoError(t, errors.Join(<-saved, s.Close()))
}
