package store_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestNoMappedTail(t *testing.T) {
	dir, afterKill := t.TempDir(), t.TempDir()
	s, err := store.Open(dir, store.Options{Durability: store.Durability{NoMappedTail: true}})
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	require.NoError(t, types.NewString[string](s, "k").Set(t.Context(), "v"))
	tails, err := filepath.Glob(filepath.Join(dir, "*.rlog.tmp"))
	require.NoError(t, err)
	require.Empty(t, tails)

	require.NoError(t, os.CopyFS(afterKill, os.DirFS(dir)))
	recovered, err := store.Open(afterKill, store.Options{})
	require.NoError(t, err)
	defer func() { _ = recovered.Close() }()
	v, _, err := types.NewString[string](recovered, "k").Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, "v", v)
}
