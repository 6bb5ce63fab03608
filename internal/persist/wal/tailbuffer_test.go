package wal

import (
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
)

// TestStaleTailBufferIsIgnored covers a log that was continued without its tail buffer, by an older version or
// after the file was lost. The buffer's records must not be replayed, even if their positions follow the log's.
func TestStaleTailBufferIsIgnored(t *testing.T) {
	k := newTailFixture(t, Options{})
	k.keep(10, 0)
	k.append()
	k.keep(10, 0)
	files := k.files()
	margin := files[tailBufferName(history)]
	for name, goOn := range map[string]func(t *testing.T, l *Log, m *vfstest.Mem){
		"in a segment of its own": func(t *testing.T, l *Log, m *vfstest.Mem) {
			require.NoError(t, l.Begin(history, 10))
			require.NoError(t, l.Append([]persist.Record{{Position: 11}, {Position: 12}}))
		},
		"without a record": func(t *testing.T, l *Log, m *vfstest.Mem) { require.NoError(t, l.Begin(history, 10)) },
		"in the same segment": func(t *testing.T, l *Log, m *vfstest.Mem) {
			name, b := lastSegment(t, files)
			h, _, _, _ := parseHeader(b)
			c := newCoder(h)
			r := record(1)
			b = c.append(b[:headerSize:headerSize], &r)
			for at := int64(2); at <= 12; at++ {
				b = c.append(b, &persist.Record{Position: at})
			}
			put(t, m, name, b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := disk(t, files)
			require.NoError(t, m.Remove(tailBufferName(history)))
			l := Open(m, Options{})
			_, err := l.Replay(t.Context(), history, 0, func(persist.Record) error { return nil })
			require.NoError(t, err)
			goOn(t, l, m)
			require.NoError(t, l.Close())
			want, _, err := replay(t, m, 0)
			require.NoError(t, err)
			put(t, m, tailBufferName(history), margin)
			got, _, err := replay(t, m, 0)
			require.NoError(t, err)
			require.Equal(t, want, got)
		})
	}
}

// TestBeginMovesTailBufferToLog checks that Begin durably writes the records recovered from the tail buffer to the
// log, and removes the old buffer.
func TestBeginMovesTailBufferToLog(t *testing.T) {
	k := newTailFixture(t, Options{})
	k.keep(10, 0)
	k.append()
	k.keep(10, 0)
	require.NoError(t, k.log.Append(k.truth[10:13])) // not synced
	for after := int64(0); after <= 20; after++ {
		m := disk(t, k.files())
		l := Open(m, Options{})
		found, err := l.Replay(t.Context(), history, after, func(persist.Record) error { return nil })
		require.NoError(t, err)
		require.Equal(t, persist.Recovery{History: history, Position: 20, Records: 20 - after}, found)
		require.NoError(t, l.Begin(history, 20))
		all, err := m.List()
		require.NoError(t, err)
		require.Empty(t, tailBufferNames(all))
		got, _, err := replay(t, m.Kill(), 0)
		require.NoError(t, err)
		require.Equal(t, k.truth, got)
	}
}

// TestCloseRemovesRedundantTailBuffer checks that Close removes the tail buffer only if the log contains all its
// records.
func TestCloseRemovesRedundantTailBuffer(t *testing.T) {
	k := newTailFixture(t, Options{})
	k.keep(5, 0)
	k.append()
	k.keep(5, 0)
	require.NoError(t, k.log.Close())
	require.EqualValues(t, 10, k.replayFiles(k.files()))
	require.False(t, k.log.Keep(record(11)))

	k = newTailFixture(t, Options{})
	k.keep(5, 0)
	k.append()
	require.NoError(t, k.log.Close())
	require.NotContains(t, k.files(), tailBufferName(history))
}

// TestFullTailBufferGrows checks that a full tail buffer rejects records until the log catches up, and then doubles
// in size, up to a limit. A record larger than a block is always rejected.
func TestFullTailBufferGrows(t *testing.T) {
	k := newTailFixture(t, Options{})
	require.Zero(t, k.keep(1, tailBlockSize))
	fill := func() (taken int) {
		k.append()
		k.append() // the log has all records, so the buffer is free
		for k.keep(1, tailBlockSize/2-100) > 0 {
			taken++
		}
		require.Equal(t, k.last()-1, k.replayFiles(k.files()))
		return taken
	}
	for _, blocks := range []int{minBlocks, 2 * minBlocks, 4 * minBlocks} {
		require.Equal(t, 2*blocks, fill())
	}
	k.log.tailBuf.size = maxTailBufferSize
	require.Equal(t, 2*4*minBlocks, fill())
}

// TestTruncatedTailBufferRejectsRecords checks that external truncation of the file disables the tail buffer
// without causing an error.
func TestTruncatedTailBufferRejectsRecords(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows does not truncate a mapped file")
	}
	k := newTailFixture(t, Options{})
	require.Equal(t, 1, k.keep(1, 0))
	require.NoError(t, os.Truncate(filepath.Join(k.dir, tailBufferName(history)), 0))
	require.Zero(t, k.keep(2, 0))
	k.append()
	k.begin()
	require.Zero(t, k.keep(1, 0))
	k.append()
	require.EqualValues(t, 4, k.replayFiles(k.files()))
}

// TestTailBufferMapFailure checks that a failed mapping causes no error. The tail buffer is absent or stops
// growing, and the records it rejects reach the log through Append.
func TestTailBufferMapFailure(t *testing.T) {
	for from, room := range map[int]int{0: 0, 1: 2 * minBlocks} {
		refused := 0
		k := newTailFixtureWithMapper(t, Options{}, func(m vfs.Mapper) vfs.Mapper { return failingMapper{m, from, &refused} })
		for range 3 {
			taken := 0
			for taken <= room && k.keep(1, tailBlockSize/2-100) > 0 {
				taken++
			}
			require.Equal(t, room, taken)
			require.EqualValues(t, k.last()-1, k.replayFiles(k.files()))
			k.append()
			require.Equal(t, k.last(), k.replayFiles(k.files()))
			k.append()
			k.begin()
		}
		require.Positive(t, refused)
		require.NoError(t, k.log.Close())
		require.NotContains(t, k.files(), tailBufferName(history))
		require.Equal(t, k.last(), k.replayFiles(k.files()))
	}
}

// failingMapper fails to map any region that starts at or after offset from.
type failingMapper struct {
	vfs.Mapper
	from    int
	refused *int
}

func (r failingMapper) Map(name string, from, size int) ([]byte, io.Closer, error) {
	if from >= r.from {
		*r.refused++
		return nil, nil, syscall.ENOSPC
	}
	return r.Mapper.Map(name, from, size)
}

func TestVerifyDumpAndRangeReadTailBuffer(t *testing.T) {
	k := newTailFixture(t, Options{})
	k.keep(10, 0)
	k.append()
	k.keep(10, 0)
	from := os.DirFS(k.dir)
	reports, err := Verify(t.Context(), from, history, 0)
	require.NoError(t, err)
	require.Len(t, reports, 2)
	require.Equal(t, Report{
		Name: tailBufferName(history), History: history, Position: 10, Last: 20, Durable: 10, Records: 10,
		Bytes: tailHeaderSize + minBlocks*tailBlockSize, First: record(11).Clock, Latest: record(20).Clock,
	}, reports[1])

	var got []persist.Record
	keep := collect(&got)
	report, err := Dump(t.Context(), from, reports[1].Name, func(e Entry) error {
		b := k.files()[reports[1].Name][e.Offset : e.Offset+e.Size]
		require.Equal(t, e.Effects, b[tailEntryHeaderSize:])
		return keep(e.Record)
	})
	require.NoError(t, err)
	require.Equal(t, reports[1], report)
	require.Equal(t, k.truth[10:], got)

	for _, want := range []Range{{}, {After: 5}, {After: 15}, {UpTo: 15}, {After: 12, UpTo: 15}, {Until: record(17).Clock}} {
		found, err := ReplayRange(t.Context(), want, collect(&got), from)
		require.NoError(t, err)
		last := int64(20)
		if want.UpTo > 0 {
			last = want.UpTo
		}
		if want.Until > 0 {
			last = found.Position
			require.Greater(t, record(last+1).Clock, want.Until)
		}
		require.Equal(t, k.truth[want.After:last], got)
		require.Equal(t, last, found.Position)
	}
	_, err = ReplayRange(t.Context(), Range{UpTo: 21}, collect(&got), from)
	require.ErrorIs(t, err, persist.ErrGap)
}

// TestTailBufferOfNewerVersion checks that Replay fails with ErrVersion, since the buffer may hold records that the
// log lacks.
func TestTailBufferOfNewerVersion(t *testing.T) {
	k := newTailFixture(t, Options{})
	k.keep(1, 0)
	files := k.files()
	b := files[tailBufferName(history)]
	binary.LittleEndian.PutUint16(b[len(tailMagic):], tailVersion+1)
	require.EqualValues(t, 0, k.replayFiles(files),
		"a version field with a bad checksum must not be treated as a newer version")
	copy(b[8:], tailHeader{}.encode()[8:16])
	copy(b[8:], sumOf(b[:8]))
	_, _, err := replay(t, disk(t, files), 0)
	require.ErrorIs(t, err, persist.ErrVersion)
}

// TestOldVersionsRemoveTailBuffers checks that the tail buffer is named like an unfinished segment. Versions
// without tail buffers must remove it, because they continue the log from before its records.
func TestOldVersionsRemoveTailBuffers(t *testing.T) {
	n, suffix, ok := parseName(tailBufferName(history))
	require.True(t, ok)
	require.Equal(t, ".tmp", suffix)
	require.Zero(t, n.number)
	require.Empty(t, segments([]string{tailBufferName(history)}))
}

func sumOf(b []byte) []byte { return binary.LittleEndian.AppendUint64(nil, xxhash.Sum64(b)) }
