package disk

import (
	"encoding/binary"
	"flag"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

var sampleDir = flag.String("sample", "", "write a sample of the current format to this new directory")

var sampleState = State{Term: 3, Vote: 7, Commit: 4}

// writeSample fills dir with a snapshot and several segments.
func writeSample(t *testing.T, dir vfs.FS) {
	d := create(t, dir)
	write(t, d, Update{Snapshot: mustSave(t, d, 2)})
	for i := range uint64(5) {
		write(t, d, Update{State: sampleState, Entries: entry(3+i, 250)})
	}
	require.NoError(t, d.Close())
}

func checkSample(t *testing.T, dir vfs.FS) {
	d, c := open(t, dir)
	want := Shard{Member: 7, Epoch: 2, State: sampleState, Snapshot: Snapshot{metadata(2, 1, 7), snapshotName(1)}}
	for i := range uint64(5) {
		want.Entries = append(want.Entries, entry(3+i, 250)...)
	}
	require.Equal(t, model{0: canonical(want)}, modelOf(c))
	require.Equal(t, Contents{Identity: []byte("node"), Shards: c.Shards}, c)
	require.Equal(t, "2", readSnapshot(t, d, want.Snapshot.File))
	require.NoError(t, d.Close())
}

func osDir(t *testing.T, path string) vfs.FS {
	dir, err := vfs.OS(path)
	require.NoError(t, err)
	return dir
}

func TestVersion1StaysReadable(t *testing.T) {
	if *sampleDir != "" {
		writeSample(t, osDir(t, *sampleDir))
	}
	path := t.TempDir()
	require.NoError(t, os.CopyFS(path, os.DirFS("testdata/version1")))
	require.NoError(t, os.Mkdir(filepath.Join(path, "lost+found"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(path, "notes.tmp"), nil, 0o600))
	checkSample(t, osDir(t, path))
	require.FileExists(t, filepath.Join(path, "notes.tmp"))
}

func TestOpenRefusesCorruptDirectory(t *testing.T) {
	sample := vfstest.NewMem()
	writeSample(t, sample)
	intact, segments := readFiles(t, sample), list(t, sample, isSegment)
	require.Len(t, segments, 3)
	intact[segments[2]] += "torn"
	intact[snapshotName(9)+tempSuffix] = "unfinished"
	// refuses checks the error when a file has the given contents, or is missing if they are empty.
	refuses := func(want error, file, contents string) {
		files, mem := maps.Clone(intact), vfstest.NewMem()
		if files[file] = contents; contents == "" {
			delete(files, file)
		}
		for name, data := range files {
			f, err := mem.Create(name)
			require.NoError(t, err)
			_, err = io.WriteString(f, data)
			require.NoError(t, err)
		}
		for range 2 { // the first failure must unlock the directory
			_, _, err := Open(t.Context(), mem, small)
			require.ErrorIs(t, err, want, file)
			require.ErrorContains(t, err, file)
		}
		require.Equal(t, files, readFiles(t, mem))
	}
	for file := range readFiles(t, sample) {
		refuses(persist.ErrCorrupt, file, "")
	}
	for _, file := range segments {
		refuses(persist.ErrCorrupt, file, strings.Replace(intact[file], "xxx", "xyx", 1))
	}
	m := intact[manifestName]
	refuses(persist.ErrCorrupt, manifestName, strings.Replace(m, "node", "nodE", 1))
	refuses(persist.ErrCorrupt, manifestName, m[:7])
	newer := []byte(manifestMagic + "\x02\x00")
	refuses(persist.ErrVersion, manifestName, string(binary.LittleEndian.AppendUint32(newer, checksum(newer))))
}

func TestOpenLocksDirectory(t *testing.T) {
	mem := vfstest.NewMem()
	d := create(t, mem)
	_, _, err := Open(t.Context(), mem, small)
	require.ErrorIs(t, err, persist.ErrLocked)
	require.NoError(t, d.SetIdentity([]byte("renamed")))
	require.NoError(t, d.Close())
	_, c := open(t, mem)
	require.Equal(t, "renamed", string(c.Identity))
}

func TestOpenRefusesStandaloneStore(t *testing.T) {
	path := t.TempDir()
	s, err := store.Open(path, store.Options{})
	require.NoError(t, err)
	require.NoError(t, s.Close())
	dir := osDir(t, path)
	before := readFiles(t, dir)
	_, _, err = Open(t.Context(), dir, small)
	require.ErrorIs(t, err, ErrStandalone)
	require.Equal(t, before, readFiles(t, dir))
}

func TestStandaloneStoreLeavesNodeIntact(t *testing.T) {
	path := t.TempDir()
	dir := osDir(t, path)
	writeSample(t, dir)
	before := readFiles(t, dir)
	if s, err := store.Open(path, store.Options{Durability: store.Durability{Repair: true}}); err == nil {
		require.NoError(t, s.Close())
	}
	require.Subset(t, readFiles(t, dir), before)
	checkSample(t, dir)
}

func TestUnknownFieldsOfConfigurationAreDropped(t *testing.T) {
	meta := metadata(2, 1, 7)
	meta.GetConfState().ProtoReflect().SetUnknown([]byte{15 << 3, 1})
	updates, ok := decodeBatch(appendUpdate(nil, &Update{Snapshot: &Snapshot{Meta: meta}}))
	require.True(t, ok)
	require.NoError(t, updates[0].Snapshot.Meta.GetConfState().Equivalent(&pb.ConfState{Voters: []uint64{7}}))
}

func FuzzDecode(f *testing.F) {
	u := Update{Shard: -1, Reset: true, Member: 2, Snapshot: &Snapshot{File: snapshotName(1)}, Entries: entry(1, 3)}
	f.Add(appendUpdate(nil, &u))
	f.Add(appendUpdate(nil, &u)[:30])
	f.Fuzz(func(t *testing.T, b []byte) {
		m := append([]byte(manifestMagic+"\x01\x00"), b...)
		_, _ = decodeManifest(binary.LittleEndian.AppendUint32(m, checksum(m)))
		updates, ok := decodeBatch(b)
		if !ok {
			return
		}
		var s shardIndex
		for _, u := range updates {
			again, ok := decodeBatch(appendUpdate(nil, &u))
			require.True(t, ok)
			require.Len(t, again, 1)

			// Encoding caches sizes in Raft's types, so the two updates are equal only after both have been encoded.
			require.Equal(t, appendUpdate(nil, &u), appendUpdate(nil, &again[0]))
			require.Equal(t, u, again[0])
			s.record(&u, 0)
			s.appendEntries(u.Entries)
		}
	})
}
