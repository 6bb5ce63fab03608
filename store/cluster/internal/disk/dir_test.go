package disk

import (
	"bytes"
	"io"
	"io/fs"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
)

var small = Options{SegmentSize: 512}

func open(t *testing.T, dir vfs.FS) (*Dir, Contents) {
	t.Helper()
	d, c, err := Open(t.Context(), dir, small)
	require.NoError(t, err)
	return d, c
}

// create returns a new directory with an empty shard 0.
func create(t *testing.T, dir vfs.FS) *Dir {
	d, _ := open(t, dir)
	require.NoError(t, d.SetIdentity([]byte("node")))
	write(t, d, Update{Reset: true, Member: 7, Epoch: 2})
	return d
}

func write(t *testing.T, d *Dir, updates ...Update) {
	t.Helper()
	require.NoError(t, d.Write(updates))
}

func entry(index uint64, size int) []*pb.Entry {
	return []*pb.Entry{{Index: new(index), Term: new(uint64(1)), Data: bytes.Repeat([]byte("x"), size)}}
}

func mustSave(t *testing.T, d *Dir, index uint64) *Snapshot {
	s, err := save(d, index)
	require.NoError(t, err)
	return s
}

func readSnapshot(t *testing.T, d *Dir, file string) string {
	r, err := d.OpenSnapshot(file)
	require.NoError(t, err)
	return readAndClose(t, r)
}

func readAndClose(t *testing.T, r io.ReadCloser) string {
	b, err := io.ReadAll(r)
	require.NoError(t, err)
	require.NoError(t, r.Close())
	return string(b)
}

func list(t *testing.T, dir vfs.FS, match func(string) bool) []string {
	names, err := dir.List()
	require.NoError(t, err)
	return slices.DeleteFunc(names, func(name string) bool { return !match(name) })
}

// readFiles returns the contents of all files but the lock.
func readFiles(t *testing.T, dir vfs.FS) map[string]string {
	files := map[string]string{}
	for _, name := range list(t, dir, func(name string) bool { return name != lockName }) {
		f, err := dir.Open(name)
		require.NoError(t, err)
		files[name] = readAndClose(t, f)
	}
	return files
}

func TestIdleShardsDoNotPinSegments(t *testing.T) {
	mem := vfstest.NewMem()
	d := create(t, mem)
	voted := Update{Shard: 1, Reset: true, Member: 8, Snapshot: mustSave(t, d, 3), State: State{Term: 4, Vote: 9}}
	uncommitted := Update{Shard: -1, Reset: true, Entries: entry(1, 10)}
	write(t, d, voted, uncommitted)
	for i := range uint64(50) {
		write(t, d, Update{Entries: entry(i+1, 200)})
	}
	require.Greater(t, d.Size(), int64(50*200))
	write(t, d, Update{Snapshot: mustSave(t, d, 50)})
	require.Less(t, d.Size(), 2*small.SegmentSize)
	require.Len(t, list(t, mem, isSegment), 1)

	_, c := open(t, mem.Kill())
	delete(c.Shards, 0)
	require.Equal(t, model{}.with(voted).with(uncommitted), modelOf(c))
}

func TestUnusedSnapshotsAreRemoved(t *testing.T) {
	mem := vfstest.NewMem()
	d := create(t, mem)
	current := mustSave(t, d, 5)
	batch := []Update{{Reset: true, Snapshot: mustSave(t, d, 2)}, {Snapshot: current}, {Snapshot: mustSave(t, d, 4)}}
	write(t, d, batch...)
	write(t, d, batch...)
	write(t, d, Update{Snapshot: current})
	d.Discard(mustSave(t, d, 6).File)
	require.Equal(t, []string{current.File}, list(t, mem, isSnapshot))

	before := readFiles(t, mem)
	_, err := d.SaveSnapshot(func(io.Writer) error { return io.ErrUnexpectedEOF })
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	require.Equal(t, before, readFiles(t, mem))

	mustSave(t, d, 7)
	require.NoError(t, d.Close())
	open(t, mem)
	require.Equal(t, []string{current.File}, list(t, mem, isSnapshot))
}

func TestFullDisk(t *testing.T) {
	for limit := int64(1); limit < 2000; limit += 37 {
		mem := vfstest.NewMem()
		write(t, create(t, mem), Update{Entries: entry(1, 10)})
		mem = mem.Kill()
		mem.SetLimit(limit)
		d, _ := open(t, mem)
		batch := []Update{{Entries: entry(2, 2000)}}
		for range 20 {
			require.ErrorIs(t, d.Write(batch), syscall.ENOSPC)
		}
		require.LessOrEqual(t, len(readFiles(t, mem)), 5)
		mem.SetLimit(0)
		write(t, d, batch...)
		_, c := open(t, mem.Crash(rand.New(rand.NewPCG(1, 1))))
		require.Len(t, c.Shards[0].Entries, 2)
	}
}

func TestLargeBatchIsAtomic(t *testing.T) {
	mem := vfstest.NewMem()
	faults := vfstest.NewFaults(mem)
	d := create(t, faults)
	var partial *vfstest.Mem
	faults.Inject(func(c vfstest.Call) error {
		if c.N == 3 {
			partial = mem.Clone()
		}
		return nil
	})
	write(t, d, Update{Entries: entry(1, 2*maxRecord)})
	_, c := open(t, mem.Kill())
	require.True(t, bytes.Equal(entry(1, 2*maxRecord)[0].Data, c.Shards[0].Entries[0].GetData()))

	d, c = open(t, partial)
	require.Empty(t, c.Shards[0].Entries)
	write(t, d, Update{Entries: entry(1, 1)})
	_, c = open(t, partial.Kill())
	require.Equal(t, canonical(Shard{Entries: entry(1, 1)}).Entries, modelOf(c)[0].Entries)
}

func TestWriteRejectsInvalidUpdates(t *testing.T) {
	d, _ := open(t, vfstest.NewMem())
	require.ErrorIs(t, d.Write([]Update{{Reset: true}}), fs.ErrInvalid)
	d = create(t, vfstest.NewMem())
	for _, u := range []Update{
		{Shard: 1},
		{Entries: entry(2, 1)},
		{Entries: slices.Concat(entry(1, 1), entry(3, 1))},
		{Snapshot: &Snapshot{File: manifestName}},
	} {
		require.ErrorIs(t, d.Write([]Update{u}), fs.ErrInvalid)
	}
	require.NoError(t, d.Close())
	require.ErrorIs(t, d.Write(nil), fs.ErrClosed)
}

func TestWriteCost(t *testing.T) {
	faults := vfstest.NewFaults(vfstest.NewMem())
	d := create(t, faults)
	d.segmentSize = defaultSegmentSize
	batch := []Update{{Entries: entry(1, 100)}, {Entries: entry(2, 100)}}
	faults.Inject(nil)
	write(t, d, batch...)
	require.Equal(t, 2, faults.Calls(), "expected one write and one sync")
	require.LessOrEqual(t, testing.AllocsPerRun(100, func() { _ = d.Write(batch) }), 1.0)
}

func TestRestartsLeaveFewSegments(t *testing.T) {
	mem := vfstest.NewMem()
	create(t, mem)
	for i := range uint64(5 * MaxFragments) {
		mem = mem.Kill()
		d, c, err := Open(t.Context(), mem, Options{})
		require.NoError(t, err)
		require.Len(t, c.Shards[0].Entries, int(i))
		write(t, d, Update{Entries: entry(i+1, 10), State: State{Commit: i}})
		require.LessOrEqual(t, len(list(t, mem, isSegment)), MaxFragments)
	}
}

func TestOtherBatchSupersedesFailedOne(t *testing.T) {
	mem := vfstest.NewMem()
	faults := vfstest.NewFaults(mem)
	d := create(t, faults)
	faults.Inject(vfstest.FailFrom(2, syscall.EIO)) // the batch is written, but neither synced nor truncated
	require.Error(t, d.Write([]Update{{Entries: entry(1, 10)}}))
	faults.Inject(nil)
	write(t, d, Update{State: sampleState})
	_, c := open(t, mem.Kill())
	require.Equal(t, canonical(Shard{Member: 7, Epoch: 2, State: sampleState}), modelOf(c)[0])
}
