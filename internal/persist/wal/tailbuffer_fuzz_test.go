package wal

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
)

// tailBufferFor returns a tail buffer for the twoSegments log m, with the records from through to.
func tailBufferFor(t testing.TB, m *vfstest.Mem, from, to int64) []byte {
	name := segments(logs(t, m))[1]
	h, err := readHeader(bytes.NewReader(read(t, m, name.String())), name)
	require.NoError(t, err)
	b := append(tailHeader{history, 1, [2]uint64{h.salt(), h.salt()}}.encode(), make([]byte, tailHeaderSize)...)[:tailHeaderSize]
	before := uint64(0)
	for ; from <= to; from++ {
		r := record(from)
		note := make([]byte, tailEntryHeaderSize+len(r.Effects))
		before = putTailEntry(note, &r, before, 1)
		b = append(b, note...)
	}
	return b
}

// fixTailChecksums returns a copy of the tail buffer b with correct entry checksums.
func fixTailChecksums(b []byte) []byte {
	b = bytes.Clone(b)
	before := uint64(0)
	for rest := b[min(tailHeaderSize, len(b)):]; len(rest) >= tailEntryHeaderSize; {
		n := tailEntryHeaderSize + min(int(binary.LittleEndian.Uint32(rest[16:])), len(rest)-tailEntryHeaderSize)
		binary.LittleEndian.PutUint64(rest, before)
		before = xxhash.Sum64(rest[16:n]) ^ 1
		binary.LittleEndian.PutUint64(rest[8:], before)
		rest = rest[n:]
	}
	return b
}

// FuzzMargin uses arbitrary bytes as the tail buffer of a log with 20 records. Recovered records must follow those
// of the log, a second replay must return the same records, and Verify must agree.
func FuzzMargin(f *testing.F) {
	m := twoSegments(f)
	f.Add(tailBufferFor(f, m, 21, 25)[tailHeaderSize:], false)
	f.Add(tailBufferFor(f, m, 15, 25)[tailHeaderSize:], true)
	f.Add(tailBufferFor(f, m, 22, 25)[tailHeaderSize:], true)
	f.Add(make([]byte, 100), true)
	head := tailBufferFor(f, m, 1, 0)
	f.Fuzz(func(t *testing.T, b []byte, checksums bool) {
		if b = append(bytes.Clone(head), b...); checksums {
			b = fixTailChecksums(b)
		}
		m := m.Clone()
		put(t, m, tailBufferName(history), b)
		reports, err := Verify(t.Context(), asFS(m), "", 0)
		require.NoError(t, err)
		got, found, err := replay(t, m, 0)
		require.NoError(t, err)
		require.Equal(t, records(1, 20), got[:20])
		for i, r := range got {
			require.EqualValues(t, i+1, r.Position)
		}
		require.Equal(t, found.Position, reports[len(reports)-1].Last)
		again, _, err := replay(t, m, 0)
		require.NoError(t, err)
		require.Equal(t, got, again)
	})
}

// TestFixTailChecksums checks that FuzzMargin's inputs pass checksum verification.
func TestFixTailChecksums(t *testing.T) {
	m := twoSegments(t)
	for _, c := range []struct{ from, to, last int64 }{{21, 25, 25}, {15, 25, 25}, {22, 25, 20}, {1, 5, 20}} {
		b := tailBufferFor(t, m, c.from, c.to)
		require.Equal(t, b, fixTailChecksums(b))
		put(t, m, tailBufferName(history), b)
		got, _, err := replay(t, m, 0)
		require.NoError(t, err)
		require.Equal(t, records(1, c.last), got)
	}
}
