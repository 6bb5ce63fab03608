package store_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

// onDisk opens the store in dir on a file system that counts calls and can inject faults.
func onDisk(t *testing.T, dir string, d store.Durability) (*store.Store, *vfstest.Faults) {
	files, err := vfs.OS(dir)
	require.NoError(t, err)
	disk := vfstest.NewFaults(files)
	d.Snapshots, d.Log = snapdir.New(disk, snapdir.Options{}), wal.Open(disk, wal.Options{})
	s, err := store.Open(dir, store.Options{Durability: d})
	require.NoError(t, err)
	return s, disk
}

// requireDirectoryReleased opens and writes to a new store in dir. It checks that the closed store makes no call to
// disk for an hour, and that keys and the new writes survive.
func requireDirectoryReleased(t *testing.T, dir string, disk *vfstest.Faults, d store.Durability, keys ...string) {
	s, err := store.Open(dir, store.Options{Durability: d})
	require.NoError(t, err)
	for _, k := range []string{"next1", "next2"} {
		put(t, s, k)
		require.NoError(t, s.Save(t.Context()))
	}
	time.Sleep(time.Hour) // everything is saved, so no save rule fires
	synctest.Wait()
	require.Zero(t, disk.Calls(), "a closed store must make no file system calls")
	require.NoError(t, s.Close())

	s, err = store.Open(dir, store.Options{Durability: d})
	require.NoError(t, err)
	now, err := s.Keys(t.Context(), "*")
	require.NoError(t, err)
	require.ElementsMatch(t, append(keys, "next1", "next2"), now)
	require.NoError(t, s.Close())
}

// TestCloseWaitsForSnapshots checks that Close holds the directory lock until a snapshot in progress has ended, and
// touches no file afterward.
func TestCloseWaitsForSnapshots(t *testing.T) {
	var other bytes.Buffer
	from := store.New(store.Options{})
	put(t, from, "restored")
	require.NoError(t, backup(from, &other))
	require.NoError(t, from.Close())
	ctx := context.Background()
	for name, c := range map[string]struct {
		call  func(s *store.Store) error
		noLog bool
		left  string // the key expected at the end
	}{
		"save":               {call: func(s *store.Store) error { return s.Save(ctx) }, left: "before"},
		"save without a log": {call: func(s *store.Store) error { return s.Save(ctx) }, noLog: true, left: "before"},
		"in the background":  {call: func(s *store.Store) error { return s.SaveInBackground() }, left: "before"},
		"RewriteLog":         {call: func(s *store.Store) error { return s.RewriteLog() }, left: "before"},
		"restore":            {call: func(s *store.Store) error { return s.Restore(ctx, bytes.NewReader(other.Bytes())) }, left: "restored"},
	} {
		for _, op := range []vfstest.Op{vfstest.OpCreate, vfstest.OpWrite, vfstest.OpSync, vfstest.OpRename} {
			synctest.Test(t, func(t *testing.T) {
				t.Log(name, op)
				dir, d := t.TempDir(), store.Durability{NoLog: c.noLog}
				s, disk := onDisk(t, dir, d)
				put(t, s, "before")
				gate := vfstest.NewGate(op)
				disk.Inject(func(c vfstest.Call) error {
					if strings.HasPrefix(c.Name, "snapshot") {
						return gate.Fault(c)
					}
					return nil
				})
				called, closed := make(chan error, 1), make(chan error, 1)
				go func() { called <- c.call(s) }()
				gate.Next()
				go func() { closed <- s.Close() }()
				synctest.Wait()
				require.Empty(t, closed, "Close must wait for the snapshot in progress")
				_, err := store.Open(dir, store.Options{})
				require.ErrorIs(t, err, persist.ErrLocked)
				require.ErrorContains(t, err, "share the directory with resp.Open")
				gate.Open()
				require.NoError(t, <-closed)
				disk.Inject(nil)
				if err := <-called; err != nil {
					require.ErrorIs(t, err, store.ErrClosed)
				}
				requireDirectoryReleased(t, dir, disk, d, c.left)
			})
		}
	}
}

// TestStreamingCallsTouchNoFilesAfterClose covers calls that are blocked on the caller's reader or writer when the
// store is closed.
func TestStreamingCallsTouchNoFilesAfterClose(t *testing.T) {
	ctx := context.Background()
	other, dump := new(bytes.Buffer), new(bytes.Buffer)
	from := sized(t, 2000)
	require.NoError(t, backup(from, other))
	require.NoError(t, export(from, dump))
	require.NoError(t, from.Close())
	for name, c := range map[string]struct {
		write func(*store.Store, io.Writer) error
		read  func(*store.Store, io.Reader) error
		what  *bytes.Buffer // input for read
	}{
		"backup":  {write: backup},
		"export":  {write: export},
		"restore": {read: func(s *store.Store, r io.Reader) error { return s.Restore(ctx, r) }, what: other},
		"import": {read: func(s *store.Store, r io.Reader) error {
			_, err := s.Import(ctx, r, store.ImportOptions{})
			return err
		}, what: dump},
		"import in place": {read: func(s *store.Store, r io.Reader) error {
			_, err := s.Import(ctx, r, store.ImportOptions{Replace: true})
			return err
		}, what: dump},
	} {
		synctest.Test(t, func(t *testing.T) {
			t.Log(name)
			dir := t.TempDir()
			s, disk := onDisk(t, dir, store.Durability{})
			put(t, s, "before")
			r, w := io.Pipe()
			called := make(chan error, 1)
			go func() {
				if c.write != nil {
					called <- c.write(s, w)
					return
				}
				called <- c.read(s, r)
			}()
			synctest.Wait()
			require.Empty(t, called)
			require.NoError(t, s.Close())
			disk.Inject(nil)
			if c.write != nil {
				go func() { _, _ = io.Copy(io.Discard, r) }()
				require.NoError(t, <-called, "a write that started before Close must still succeed")
			} else {
				go func() { _, _ = w.Write(c.what.Bytes()); _ = w.Close() }()
				require.ErrorIs(t, <-called, store.ErrClosed)
			}
			require.NoError(t, errors.Join(w.Close(), r.Close()))
			requireDirectoryReleased(t, dir, disk, store.Durability{}, "before")
		})
	}
}

// TestDirectoryUnchangedAfterClose closes a busy store and checks that its files do not change afterward. It
// compares contents, because writes to the memory-mapped log tail make no system calls.
func TestDirectoryUnchangedAfterClose(t *testing.T) {
	for _, policy := range []store.Sync{store.SyncEverySecond, store.SyncNever, store.SyncAlways} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			s, err := store.Open(dir, store.Options{Durability: store.Durability{Sync: policy}})
			require.NoError(t, err)
			putMany(t, s, 100)
			var calls sync.WaitGroup
			for i := range 4 {
				calls.Go(func() { countUp(t, s, 1000+i, 0) })
			}
			saved := make(chan struct{})
			calls.Go(func() {
				assert.NoError(t, s.Save(context.Background()))
				close(saved)
				err := s.Save(context.Background())
				for err == nil {
					err = s.Save(context.Background())
				}
				assert.ErrorIs(t, err, store.ErrClosed)
			})
			<-saved
			require.NoError(t, s.Close())
			was := filesOf(t, dir)
			calls.Wait()
			time.Sleep(time.Hour)
			synctest.Wait()
			require.Equal(t, was, filesOf(t, dir))
		})
	}
}

// filesOf returns the hash of each file in dir, by name.
func filesOf(t *testing.T, dir string) map[string][sha256.Size]byte {
	files := map[string][sha256.Size]byte{}
	all, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, f := range all {
		b, err := os.ReadFile(filepath.Join(dir, f.Name()))
		require.NoError(t, err)
		files[f.Name()] = sha256.Sum256(b)
	}
	return files
}
