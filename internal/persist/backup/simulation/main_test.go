// Package simulation tests the continuous backup of a store end to end, in virtual time, on disks that lose power or
// fill up and with a bucket that fails.
//
// To repeat one run of the randomized test, or to run many:
//
//	go test ./internal/persist/backup/simulation -run 'TestSimulation/run=7$'
//	go test ./internal/persist/backup/simulation -run TestSimulation -runs 1000
//
// A run's seed determines its steps, but not the interleaving of the store's goroutines.
package simulation

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// openIn opens a store on the file system fs.
func openIn(ctx context.Context, fs vfs.FS, o store.Options) (*store.Store, error) {
	return store.OpenContext(ctx, "", bridge.WithFS(o, fs))
}

const day = 24 * time.Hour

// sleep advances virtual time, and waits until the work that is due by then has ended.
func sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// options returns the options of a small, silent store with a backup to b.
func options(b persist.Bucket) store.Options {
	o := store.Options{Logger: slog.New(slog.DiscardHandler)}
	bridge.OptionsOf(&o).Stripes = 4
	o.Backup.To = b
	return o
}

func withTakeOver(o store.Options) store.Options {
	o.Backup.TakeOver = true
	return o
}

// open opens a store that is closed at the end of the test.
func open(t *testing.T, disk vfs.FS, o store.Options) *store.Store {
	t.Helper()
	s, err := openIn(t.Context(), disk, o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() }) // the test may have broken its disk or its bucket
	return s
}

func set(t *testing.T, s *store.Store, key, value string) {
	t.Helper()
	require.NoError(t, types.NewString[string](s, key).Set(t.Context(), value))
}

// upload sets a key, and waits until it is in the backup.
func upload(t *testing.T, s *store.Store, key, value string) {
	t.Helper()
	set(t, s, key, value)
	require.NoError(t, s.SyncBackup(t.Context()))
}

// contents returns the strings in s.
func contents(t *testing.T, s *store.Store) map[string]string {
	t.Helper()
	keys, err := s.Keys(t.Context(), "*")
	require.NoError(t, err)
	all := map[string]string{}
	for _, key := range keys {
		all[key], _, err = types.NewString[string](s, key).Get(t.Context())
		require.NoError(t, err)
	}
	return all
}

// contentsAt returns the strings that the backup in b has at p.
func contentsAt(t *testing.T, b persist.Bucket, p store.Point) (map[string]string, error) {
	t.Helper()
	s, err := store.OpenBackup(t.Context(), b, p, options(nil))
	if err != nil {
		return nil, err
	}
	defer func() { require.NoError(t, s.Close()) }()
	return contents(t, s), nil
}

// requireBackup checks that the newest data in b is that of s.
func requireBackup(t *testing.T, b persist.Bucket, s *store.Store) {
	t.Helper()
	got, err := contentsAt(t, b, store.Point{})
	require.NoError(t, err)
	require.Equal(t, contents(t, s), got)
}

// noise returns n bytes that cannot be compressed.
func noise(seed uint64, n int) string {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16)}).Read(b)
	return string(b)
}

// copyFiles returns a copy of disk that was made file by file.
func copyFiles(t *testing.T, disk *vfstest.Mem) *vfstest.Mem {
	t.Helper()
	disk = disk.Clone()
	names, err := disk.List()
	require.NoError(t, err)
	copied := vfstest.NewMem()
	for _, name := range names {
		from, err := disk.Open(name)
		require.NoError(t, err)
		to, err := copied.Create(name)
		require.NoError(t, err)
		_, err = io.Copy(to, from)
		require.NoError(t, errors.Join(err, to.Sync(), to.Close(), from.Close()))
	}
	require.NoError(t, copied.Sync())
	return copied
}

// diskBytes returns the size of the files on disk.
func diskBytes(t *testing.T, disk vfs.FS) (total int64) {
	t.Helper()
	names, err := disk.List()
	require.NoError(t, err)
	for _, name := range names {
		f, err := disk.Open(name)
		require.NoError(t, err)
		size, err := f.Size()
		require.NoError(t, err)
		require.NoError(t, f.Close())
		total += size
	}
	return total
}

// A logBuffer collects the log of a store.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func withLog(o store.Options) (store.Options, *logBuffer) {
	log := new(logBuffer)
	o.Logger = slog.New(slog.NewTextHandler(log, nil))
	return o, log
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// String returns the log, once the store has written all of its messages.
func (l *logBuffer) String() string {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logBuffer) has(text string) bool { return strings.Contains(l.String(), text) }
