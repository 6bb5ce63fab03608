package durable

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist/snapshot"
)

func TestBackupRetention(t *testing.T) {
	for _, c := range []struct{ written, retained []int64 }{
		{[]int64{900, 1, 2, 3, 4, 5}, []int64{900, 4, 5}},
		{[]int64{900, 500, 1, 2, 3}, []int64{900, 500, 3}},
		{[]int64{903, 902, 901, 900, 1}, []int64{903, 900, 1}},
		{[]int64{1, 2, 3, 4}, []int64{2, 3, 4}},
	} {
		var files []backupFile
		for _, size := range c.written {
			if files = append(files, backupFile{size: size}); len(files) > maxBackups {
				i := expendable(files)
				files = append(files[:i], files[i+1:]...)
			}
		}
		var got []int64
		for _, f := range files {
			got = append(got, f.size)
		}
		require.Equal(t, c.retained, got)
	}
}

// TestBackupFileIsDurable fails each file system call in turn. After a successful save, the file must survive a
// power cut.
func TestBackupFileIsDurable(t *testing.T) {
	e := openManaged(t, new(backends).options())
	for i := range 50 {
		require.NoError(t, e.put(t.Context(), fmt.Sprint(i)))
	}
	for n, done := 1, false; !done; n++ {
		disk := vfstest.NewMem()
		faults := vfstest.NewFaults(disk)
		faults.Inject(vfstest.FailAt(n, syscall.ENOSPC))
		name, err := e.k.saveBackupIn(t.Context(), faults)
		if done = faults.Calls() < n; err != nil {
			require.False(t, done)
			require.ErrorIs(t, err, syscall.ENOSPC)
			continue
		}
		for seed := range uint64(10) {
			f, err := disk.Clone().Crash(rand.New(rand.NewPCG(seed, 0))).Open(name)
			require.NoError(t, err)
			in, err := snapshot.NewReader(f, snapshot.Options{})
			require.NoError(t, err)
			restored, err := LoadTemp(t.Context(), e.Engine, in, nil)
			require.NoError(t, err)
			require.Equal(t, e.Len(0), restored.Len(0))
			restored.Close()
		}
	}
}
