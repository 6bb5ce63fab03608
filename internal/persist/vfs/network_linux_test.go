package vfs

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMapFailsOnNetworkFileSystem(t *testing.T) {
	dir := t.TempDir()
	var s syscall.Statfs_t
	require.NoError(t, syscall.Statfs(dir, &s))
	defer func(types []uint32) { networkTypes = types }(networkTypes)
	networkTypes = []uint32{uint32(s.Type)}

	d, err := OS(dir)
	require.NoError(t, err)
	_, _, err = d.(Mapper).Map("tail", 0, PageSize)
	require.ErrorIs(t, err, errors.ErrUnsupported)
	require.NoFileExists(t, filepath.Join(dir, "tail"))
}
