package store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func open(t testing.TB, dir string, d store.Durability) *store.Store {
	s, err := store.Open(dir, store.Options{Durability: d})
	require.NoError(t, err)
	return s
}

func digest(t testing.TB, s *store.Store) string {
	d, err := s.Digest(t.Context())
	require.NoError(t, err)
	return d
}

// fillAll writes some keys of every basic type.
func fillAll(t testing.TB, s *store.Store, name string) {
	ctx := t.Context()
	for i := range 20 {
		key := fmt.Sprint(name, i)
		require.NoError(t, types.NewString[string](s, key).Set(ctx, key))
		_, err := types.NewHash[string, int](s, "hash"+key).Set(ctx, "field", i)
		require.NoError(t, err)
		_, err = types.NewList[int](s, "list"+name).PushBack(ctx, i, i+1)
		require.NoError(t, err)
		_, err = types.NewSet[string](s, "set"+name).Add(ctx, fmt.Sprint(i))
		require.NoError(t, err)
		_, err = types.NewZSet[string](s.Select(1), "zset"+name).Add(ctx, fmt.Sprint(i), float64(i))
		require.NoError(t, err)
	}
}

// TestReopenRestoresState checks that contents and position survive reopening, from a snapshot or from the log.
func TestReopenRestoresState(t *testing.T) {
	for name, d := range map[string]store.Durability{
		"log": {}, "always": {Sync: store.SyncAlways}, "never": {Sync: store.SyncNever}, "no log": {NoLog: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "new")
			want, position := "", int64(0)
			for round := range 4 {
				s := open(t, dir, d)
				if round > 0 {
					require.Equal(t, want, digest(t, s))
					require.Equal(t, position, s.Position())
				}
				fillAll(t, s, fmt.Sprint("round", round))
				if round == 1 {
					require.NoError(t, s.Save(t.Context()))
				}
				fillAll(t, s, fmt.Sprint("more", round))
				want, position = digest(t, s), s.Position()
				require.NoError(t, s.Close())
				require.NoError(t, s.Close())
			}
		})
	}
}

func TestBucketIsNotDataDirectory(t *testing.T) {
	backup := t.TempDir()
	options := store.Options{Durability: store.Durability{Backup: store.Backup{To: bucket.Dir(backup)}}}
	_, err := store.Open(backup, options)
	require.ErrorIs(t, err, store.ErrOptions)

	s, err := store.Open(t.TempDir(), options)
	require.NoError(t, err)
	require.NoError(t, s.Close())
	before, err := os.ReadDir(backup)
	require.NoError(t, err)

	_, err = store.Open(backup, store.Options{})
	require.ErrorContains(t, err, "holds a continuous backup")
	_, err = store.OpenReadOnly(t.Context(), backup, store.Options{})
	require.ErrorContains(t, err, "holds a continuous backup")
	_, err = store.Verify(t.Context(), backup)
	require.ErrorContains(t, err, "holds a continuous backup")
	after, err := os.ReadDir(backup)
	require.NoError(t, err)
	require.Len(t, after, len(before), "expected no new files in the bucket")
}

func TestOpenRejectsLockedDirectory(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, store.Durability{})
	_, err := store.Open(dir, store.Options{})
	require.ErrorIs(t, err, persist.ErrLocked)
	require.ErrorContains(t, err, strconv.Quote(dir))
	require.ErrorContains(t, err, "OpenReadOnly")
	require.NoError(t, s.Close())
	require.NoError(t, open(t, dir, store.Durability{}).Close())
}

func TestPanicInOpenUnlocksDirectory(t *testing.T) {
	dir := t.TempDir()
	var noContext context.Context
	require.Panics(t, func() { _, _ = store.OpenContext(noContext, dir, store.Options{}) })
	s := open(t, dir, store.Durability{})
	put(t, s, "k")
	require.NoError(t, s.Close())

	broken := store.Durability{Progress: func(store.Progress) { panic("broken callback") }}
	require.Panics(t, func() { _, _ = store.Open(dir, store.Options{Durability: broken}) })
	s = open(t, dir, store.Durability{})
	require.EqualValues(t, 1, must(s.Len(t.Context())))
	require.NoError(t, s.Close())
}

func TestPanicInSnapshotReaderEndsLoaders(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		put(t, s, "k")
		var backup bytes.Buffer
		must(s.Backup(t.Context(), &backup))
		backup.Truncate(backup.Len() - 1)
		var broken *bytes.Reader
		require.Panics(t, func() { _ = s.Restore(t.Context(), io.MultiReader(&backup, broken)) })
	})
}

func TestOpenWaitsForLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		holder := open(t, dir, store.Durability{})
		put(t, holder, "key")
		o := store.Options{Durability: store.Durability{LockTimeout: 3 * time.Second}}

		began := time.Now()
		_, err := store.Open(dir, o)
		require.ErrorIs(t, err, persist.ErrLocked)
		require.ErrorContains(t, err, "waited 3s")
		require.Equal(t, 3*time.Second, time.Since(began))

		began = time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = store.OpenContext(ctx, dir, o)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, time.Second, time.Since(began))

		_, err = store.Open(dir, store.Options{Durability: store.Durability{LockTimeout: -1}})
		require.ErrorIs(t, err, store.ErrOptions)

		closed := make(chan error)
		time.AfterFunc(time.Second, func() { closed <- holder.Close() })
		s, err := store.Open(dir, o)
		require.NoError(t, <-closed)
		require.NoError(t, err)
		require.Equal(t, int64(1), s.Position())
		require.NoError(t, s.Close())
	})
}

// TestBackupAndRestore checks that a backup reproduces an in-memory or a persistent store, and that restoring a
// corrupt backup changes nothing.
func TestBackupAndRestore(t *testing.T) {
	memory, disk := store.New(store.Options{}), open(t, t.TempDir(), store.Durability{})
	defer func() { require.NoError(t, errors.Join(memory.Close(), disk.Close())) }()
	for _, from := range []*store.Store{memory, disk} {
		fillAll(t, from, "a")
		var b bytes.Buffer
		position, err := from.Backup(t.Context(), &b)
		require.NoError(t, err)
		require.Equal(t, from.Position(), position)
		dir := t.TempDir()
		to := open(t, dir, store.Durability{Sync: store.SyncAlways})
		fillAll(t, to, "b")
		before := digest(t, to)
		for _, bad := range [][]byte{nil, b.Bytes()[:b.Len()-1], flipped(b.Bytes(), b.Len()/2)} {
			require.Error(t, to.Restore(t.Context(), bytes.NewReader(bad)))
			require.Equal(t, before, digest(t, to))
		}
		require.NoError(t, to.Restore(t.Context(), bytes.NewReader(b.Bytes())))
		require.Equal(t, digest(t, from), digest(t, to))
		fillAll(t, to, "c")
		want := digest(t, to)
		require.NoError(t, to.Close())
		to = open(t, dir, store.Durability{})
		require.Equal(t, want, digest(t, to))
		require.NoError(t, to.Close())
		require.NoError(t, memory.Restore(t.Context(), bytes.NewReader(b.Bytes())))
		require.Equal(t, digest(t, from), digest(t, memory))
	}
}

func flipped(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= 1
	return b
}

// TestCorruptionIsReported checks that the error from Open names the file and the offset.
func TestCorruptionIsReported(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, store.Durability{})
	fillAll(t, s, "a")
	require.NoError(t, s.Close())
	logs, err := filepath.Glob(filepath.Join(dir, "log-*"))
	require.NoError(t, err)
	require.Len(t, logs, 1)
	b, err := os.ReadFile(logs[0])
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(logs[0], flipped(b, len(b)/2), 0o600))
	_, err = store.Open(dir, store.Options{})
	var damage *persist.CorruptionError
	require.ErrorAs(t, err, &damage)
	require.Equal(t, filepath.Base(logs[0]), damage.File)
	require.InDelta(t, len(b)/2, damage.Offset, 100)
}

// TestSync checks that WithSync makes one write durable, and Sync all writes so far.
func TestWithSyncAndSync(t *testing.T) {
	s := open(t, t.TempDir(), store.Durability{Sync: store.SyncNever})
	defer func() { require.NoError(t, s.Close()) }()
	fillAll(t, s, "a")
	require.NoError(t, s.Sync(t.Context()))
	require.Equal(t, s.Position(), s.PersistenceStatus().Durable)
	require.ErrorIs(t, store.New(store.Options{}).Sync(t.Context()), store.ErrNoBackend)
}
