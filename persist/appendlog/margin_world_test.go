package appendlog

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
)

// tailFixture is a log on a real disk that is used as a store uses one: records are kept first
// and appended later.
type tailFixture struct {
	t        *testing.T
	dir      string
	d        vfs.FS
	log      *Log
	truth    []persist.Record // all that were kept or appended, from position 1 on
	written  int64            // up to where Append has returned
	snapshot int64
	synced   map[string]int // bytes of each file that are durable
	onCall   func()         // at the moments that a watched tells of
}

// hookedFS is a directory that tells of calls that make a segment or remove a file: between
// any two of them the process may be killed.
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

// newTailFixtureWithMapper is newTailFixture where something else maps files.
func newTailFixtureWithMapper(t *testing.T, o Options, by func(vfs.Mapper) vfs.Mapper) *tailFixture {
	t.Helper()
	dir := t.TempDir()
	d, err := vfs.OS(dir)
	require.NoError(t, err)
	m, ok := d.(vfs.Mapper)
	if !ok {
		t.Skip("this system maps no files")
	}
	k := &tailFixture{t: t, dir: dir, d: d, truth: []persist.Record{}, onCall: func() {}}
	k.log = Open(hookedFS{d, by(m), func() { k.onCall() }}, o)
	t.Cleanup(func() { _ = k.log.Close() })
	k.begin()
	return k
}

func (k *tailFixture) last() int64 { return int64(len(k.truth)) }

// keep keeps so many records that have so many bytes more than usual, and says how many of
// them the log has taken.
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

// append appends what was kept.
func (k *tailFixture) append() { k.appendWhileKeeping(0) }

// appendWhileKeeping appends what was kept, while so many more records are: all of them are there
// until Append has returned.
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

// begin begins a segment behind what was appended.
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

// save is a snapshot of what was appended. The log need not have that any more.
func (k *tailFixture) save() {
	k.begin()
	k.snapshot = k.written
	require.NoError(k.t, k.log.Trim(k.snapshot))
}

// files are what the process would leave if it were killed now.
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

// disk is a disk with some files.
func disk(t *testing.T, files map[string][]byte) *vfs.Mem {
	m := vfs.NewMem()
	for name, b := range files {
		put(t, m, name, b)
	}
	return m
}

// replayFiles opens a log that some files make. What it has is what was done, up to the position
// that is returned.
func (k *tailFixture) replayFiles(files map[string][]byte) int64 {
	k.t.Helper()
	got, found, err := replay(k.t, disk(k.t, files), k.snapshot)
	require.NoError(k.t, err)
	require.LessOrEqual(k.t, found.Position, k.last())
	require.True(k.t, found.Lost == 0 || found.Lost > found.Position)
	require.Equal(k.t, k.truth[k.snapshot:found.Position], got)
	return found.Position
}

// step does something that a store does.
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

// TestTailBufferSurvivesKill, whatever the log has of them: also those behind a cut,
// behind a snapshot and behind a segment that is full. What was being appended may be torn.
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
				if had := len(files[name]); had > 0 { // it is still the same segment
					files[name] = b[:had+rng.IntN(len(b)-had+1)]
					require.Equal(t, k.last(), k.replayFiles(files))
				}
			}
		}
		require.Positive(t, looks)
		k.onCall = func() {}
	})
}

// lastSegment is the last segment.
func lastSegment(t *testing.T, files map[string][]byte) (name string, b []byte) {
	names := segments(slices.Collect(maps.Keys(files)))
	require.NotEmpty(t, names)
	name = names[len(names)-1].String()
	return name, files[name]
}

// TestTailBufferAfterPowerCut: the disk has its pages as they were at any time, or
// never were, and of the log what is durable and some of the rest. What is found is what
// was done, without a gap, and no less than the log alone has.
func TestTailBufferAfterPowerCut(t *testing.T) {
	more := 0
	seeds(t, max(*rounds/10, 1), func(t *testing.T, rng *rand.Rand) {
		k := newTailFixture(t, Options{SegmentSize: 3000})
		var past [][]byte // of the margin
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
	require.Positive(t, more, "a margin is of use there, too, now and then")
}

// mixPages is a margin of which each page is from some time, or of zeros, or has a bit that is
// wrong.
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
