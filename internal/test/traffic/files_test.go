package traffic

import (
	"bytes"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

// shortFS opens files that have short reads and no ReadAt method.
type shortFS struct {
	fs.FS
	r *rand.Rand
}

func (s shortFS) ReadDir(name string) ([]fs.DirEntry, error) { return fs.ReadDir(s.FS, name) }

func (s shortFS) Open(name string) (fs.File, error) {
	f, err := s.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return shortFile{f, fork(s.r)}, nil
}

type shortFile struct {
	fs.File
	r *rand.Rand
}

func (f shortFile) Read(b []byte) (int, error) { return shortReader{f.File, f.r}.Read(b) }

// shortReads returns a reader of b with short reads, which returns io.EOF together with the last bytes.
func shortReads(b []byte, r *rand.Rand) io.Reader {
	return shortReader{iotest.DataErrReader(bytes.NewReader(b)), fork(r)}
}

// TestFileReaders checks that every file format reproduces a store with values of mixed sizes, however the reads
// are split.
func TestFileReaders(t *testing.T) {
	testenv.Sequential(t)
	ctx, r, dir := t.Context(), newRand(t), t.TempDir()
	w, o := newWorkload(r), options(t)
	o.GrowthPercent = -1 // keep the whole log
	s, err := store.Open(dir, o)
	require.NoError(t, err)
	closeAtEnd(t, s)
	w.addScripts(t)
	w.addWrites(testenv.Short(1000, 200))
	oneByOne(t, s, w.take())
	want := digest(t, s)
	var backup, rdb bytes.Buffer
	position, err := s.Backup(ctx, &backup)
	require.NoError(t, err)
	_, err = s.Export(ctx, &rdb, store.ExportOptions{})
	require.NoError(t, err)
	require.NoError(t, s.Close())

	t.Run("backup", func(t *testing.T) {
		s := newStore(t)
		require.NoError(t, s.Restore(ctx, shortReads(backup.Bytes(), r)))
		require.Equal(t, want, digest(t, s))
	})
	t.Run("rdb", func(t *testing.T) {
		s := newStore(t)
		_, err := s.Import(ctx, shortReads(rdb.Bytes(), r), store.ImportOptions{})
		require.NoError(t, err)
		require.Equal(t, want, digest(t, s))
	})
	t.Run("append log", func(t *testing.T) {
		s, err := store.OpenPast(ctx, nil, store.Point{Position: position}, options(t), shortFS{os.DirFS(dir), r})
		require.NoError(t, err)
		require.Equal(t, want, digest(t, closeAtEnd(t, s)))
	})
	t.Run("directory", func(t *testing.T) {
		for range 2 { // from the log, then from a snapshot
			s, err := store.Open(dir, options(t))
			require.NoError(t, err)
			require.Equal(t, want, digest(t, closeAtEnd(t, s)))
			require.NoError(t, s.Save(ctx))
			require.NoError(t, s.Close())
		}
	})
	t.Run("snapshot", func(t *testing.T) {
		paths, err := filepath.Glob(filepath.Join(dir, snapdir.Pattern))
		require.NoError(t, err)
		require.NotEmpty(t, paths)
		b, err := os.ReadFile(paths[len(paths)-1])
		require.NoError(t, err)
		s := newStore(t)
		require.NoError(t, s.Restore(ctx, shortReads(b, r)))
		require.Equal(t, want, digest(t, s))
	})
}

// TestAOFReader uses mixed value sizes so that the reader's buffer ends at random offsets within commands.
// Append-only files are read with ReadAt, which has no short reads.
func TestAOFReader(t *testing.T) {
	testenv.Sequential(t)
	w, reference := newWorkload(newRand(t)), newStore(t)
	var file bytes.Buffer
	w.addWrites(200)
	oneByOne(t, reference, w.take())
	_, err := reference.Export(t.Context(), &file, store.ExportOptions{}) // the preamble
	require.NoError(t, err)
	w.addWrites(testenv.Short(1500, 300))
	file.Write(encode(w.commands...))
	oneByOne(t, reference, w.take())

	path := filepath.Join(t.TempDir(), "appendonly.aof")
	require.NoError(t, os.WriteFile(path, file.Bytes(), 0o600))
	s := newStore(t)
	_, err = s.ImportAOF(t.Context(), path, store.AOFOptions{})
	require.NoError(t, err)
	require.Equal(t, digest(t, reference), digest(t, s))
}
