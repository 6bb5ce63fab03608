//go:build unix

package traffic

import (
	"io"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/store"
)

// A disk is a real directory whose operations can be paused. It maps files, so that the log has its mapped tail.
type disk struct {
	*vfstest.Faults
	mapper vfs.Mapper
	paused sync.RWMutex
}

// openOnDisk opens a store with the default backends on a new disk.
func openOnDisk(t *testing.T, policy store.Sync) (*store.Store, *disk) {
	dir, err := vfs.OS(t.TempDir())
	require.NoError(t, err)
	d := &disk{Faults: vfstest.NewFaults(dir), mapper: dir.(vfs.Mapper)}
	d.Inject(func(vfstest.Call) error {
		d.await()
		return nil
	})

	s, err := store.OpenBackend(t.Context(), store.Options{Durability: store.Durability{
		Sync:      policy,
		Snapshots: snapdir.New(d, snapdir.Options{}),
		Log:       wal.Open(d, wal.Options{}),
	}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s, d
}

// Map implements vfs.Mapper.
func (d *disk) Map(name string, from, size int) ([]byte, io.Closer, error) {
	d.await()
	return d.mapper.Map(name, from, size)
}

// await waits for the end of a pause.
func (d *disk) await() {
	d.paused.RLock()
	defer d.paused.RUnlock()
}

func (d *disk) pause(length time.Duration) {
	d.paused.Lock()
	defer d.paused.Unlock()
	time.Sleep(length)
}
