package wal

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
)

// A tailFixture drives a log on a real disk as a store does: each record is first put in the tail buffer with Keep
// and appended later.
type tailFixture struct {
	t        *testing.T
	dir      string
	d        vfs.FS
	log      *Log
	truth    []persist.Record // all records passed to Keep or Append, from position 1
	written  int64            // last position for which Append succeeded
	snapshot int64
	synced   map[string]int // durable size of each file
	onCall   func()         // called by hookedFS
}

// hookedFS calls hook around each Rename and after each Remove, the points at which tests simulate a kill.
type hookedFS struct {
	vfs.FS
	vfs.Mapper
	hook func()
}

func (w hookedFS) Rename(from, to string) error {
	defer w.hook()
	w.hook()
	return w.FS.Rename(from, to)
}

func (w hookedFS) Remove(name string) error {
	defer w.hook()
	return w.FS.Remove(name)
}

func newTailFixture(t *testing.T, o Options) *tailFixture {
	t.Helper()
	return newTailFixtureWithMapper(t, o, func(m vfs.Mapper) vfs.Mapper { return m })
}

// newTailFixtureWithMapper is like newTailFixture but wraps the file system's Mapper with by.
func newTailFixtureWithMapper(t *testing.T, o Options, by func(vfs.Mapper) vfs.Mapper) *tailFixture {
	t.Helper()
	dir := t.TempDir()
	d, err := vfs.OS(dir)
	require.NoError(t, err)
	m, ok := d.(vfs.Mapper)
	if !ok {
		t.Skip("this system does not support memory-mapped files")
	}
	k := &tailFixture{t: t, dir: dir, d: d, truth: []persist.Record{}, onCall: func() {}}
	k.log = Open(hookedFS{d, by(m), func() { k.onCall() }}, o)
	t.Cleanup(func() { _ = k.log.Close() })
	k.begin()
	return k
}

func (k *tailFixture) last() int64 { return int64(len(k.truth)) }

// keep passes n records, each padded with more bytes, to Keep, and returns the number that it accepted.
func (k *tailFixture) keep(n, more int) (taken int) {
	for range n {
		r := record(k.last() + 1)
		r.Effects = append(r.Effects, make([]byte, more)...)
		k.truth = append(k.truth, r)
		if k.log.Keep(r) {
			taken++
		}
	}
	return taken
}

// append appends the pending records.
func (k *tailFixture) append() { k.appendWhileKeeping(0) }

// appendWhileKeeping appends the pending records, passing more new records to Keep between Turn and Append. It
// checks that all are recoverable before Append runs.
func (k *tailFixture) appendWhileKeeping(more int) {
	k.log.Turn()
	upTo := k.last()
	if more > 0 {
		k.keep(more, 100)
		require.Equal(k.t, k.last(), k.replayFiles(k.files()))
	}
	require.NoError(k.t, k.log.Append(k.truth[k.written:upTo]))
	k.written = upTo
}

// begin starts a segment after the last appended record.
func (k *tailFixture) begin() {
	require.NoError(k.t, k.log.Begin(history, k.written))
	k.sync()
}

func (k *tailFixture) sync() {
	require.NoError(k.t, k.log.Sync())
	k.synced = map[string]int{}
	for name, b := range k.files() {
		k.synced[name] = len(b)
	}
}

// save simulates a snapshot of the appended records and trims them from the log.
func (k *tailFixture) save() {
	k.begin()
	k.snapshot = k.written
	k.log.EraseTail(k.snapshot, new(sync.Mutex))
	require.NoError(k.t, k.log.Trim(k.snapshot))
}

// files returns the files as a process killed now would leave them.
func (k *tailFixture) files() map[string][]byte {
	all, err := k.d.List()
	require.NoError(k.t, err)
	files := map[string][]byte{}
	for _, name := range all {
		files[name], err = os.ReadFile(filepath.Join(k.dir, name))
		require.NoError(k.t, err)
	}
	return files
}

// disk returns an in-memory file system that contains files.
func disk(t *testing.T, files map[string][]byte) *vfstest.Mem {
	m := vfstest.NewMem()
	for name, b := range files {
		put(t, m, name, b)
	}
	return m
}

// replayFiles replays the log made of files, checks its records, and returns the last position.
func (k *tailFixture) replayFiles(files map[string][]byte) int64 {
	k.t.Helper()
	got, found, err := replay(k.t, disk(k.t, files), k.snapshot)
	require.NoError(k.t, err)
	require.LessOrEqual(k.t, found.Position, k.last())
	require.True(k.t, found.Lost == 0 || found.Lost > found.Position)
	require.Equal(k.t, k.truth[k.snapshot:found.Position], got)
	return found.Position
}

// step performs one random operation, as a store would.
func (k *tailFixture) step(rng *rand.Rand) {
	switch n := rng.IntN(12); {
	case n < 6:
		k.keep(1+rng.IntN(5), rng.IntN(300))
	case n < 10:
		k.append()
	case n == 10:
		k.sync()
	case rng.IntN(2) == 0:
		k.begin()
	default:
		k.save()
	}
}

// TestTailBufferSurvivesKill checks that records accepted by Keep are recovered after a kill, including across
// Begin, snapshots, segment rotation and torn appends.
func TestTailBufferSurvivesKill(t *testing.T) {
	seeds(t, max(*rounds/10, 1), func(t *testing.T, rng *rand.Rand) {
		k := newTailFixture(t, Options{SegmentSize: 2000})
		looks := 0
		k.onCall = func() {
			looks++
			require.Equal(t, k.last(), k.replayFiles(k.files()))
		}
		for range 100 {
			k.step(rng)
			files := k.files()
			require.Equal(t, k.last(), k.replayFiles(files))
			if k.last() > k.written && rng.IntN(3) == 0 {
				k.appendWhileKeeping(1 + rng.IntN(3))
			} else if k.last() > k.written {
				k.append()
				name, b := lastSegment(t, k.files())
				if had := len(files[name]); had > 0 { // still the same segment
					files[name] = b[:had+rng.IntN(len(b)-had+1)]
					require.Equal(t, k.last(), k.replayFiles(files))
				}
			}
		}
		require.Positive(t, looks)
		k.onCall = func() {}
	})
}

// lastSegment returns the name and contents of the last segment in files.
func lastSegment(t *testing.T, files map[string][]byte) (name string, b []byte) {
	names := segments(slices.Collect(maps.Keys(files)))
	require.NotEmpty(t, names)
	name = names[len(names)-1].String()
	return name, files[name]
}

// TestTailBufferAfterPowerCut combines stale, zeroed and corrupt tail buffer pages with a partly synced log. Replay
// must return a prefix of the records that is at least as long as without the tail buffer.
func TestTailBufferAfterPowerCut(t *testing.T) {
	testenv.Sequential(t)
	more := 0
	seeds(t, max(*rounds/10, 1), func(t *testing.T, rng *rand.Rand) {
		k := newTailFixture(t, Options{SegmentSize: 3000})
		var past [][]byte // earlier contents of the tail buffer
		for range 150 {
			k.step(rng)
			files := k.files()
			name := tailBufferName(history)
			past = append(past, files[name])
			files[name] = mixPages(rng, past)
			last, b := lastSegment(t, files)
			durable := max(k.synced[last], headerSize)
			files[last] = b[:durable+rng.IntN(len(b)-durable+1)]
			found := k.replayFiles(files)
			delete(files, name)
			if alone := k.replayFiles(files); found > alone {
				more++
			} else {
				require.Equal(t, alone, found)
			}
		}
	})
	require.Positive(t, more, "expected the tail buffer to recover extra records at least once")
}

// mixPages returns the last tail buffer in past, with random pages replaced by an older version, zeroed, or given a
// flipped bit.
func mixPages(rng *rand.Rand, past [][]byte) []byte {
	const page = 512
	b := bytes.Clone(past[len(past)-1])
	odd := 1 + rng.IntN(20)
	for at := tailHeaderSize; at < len(b); at += page {
		was := past[max(0, len(past)-1-rng.IntN(4))]
		switch rng.IntN(odd + 3) {
		case 0:
			copy(b[at:at+page], was[min(at, len(was)):])
		case 1:
			clear(b[at : at+page])
		case 2:
			b[at+rng.IntN(page)] ^= 1 << rng.IntN(8)
		}
	}
	return b
}
