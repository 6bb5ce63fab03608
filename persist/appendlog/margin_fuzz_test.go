package appendlog

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/vfs"
)

// tailBufferFor is the margin of twoSegments, with the records from one to another.
func tailBufferFor(t testing.TB, m *vfs.Mem, from, to int64) []byte {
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

// fixTailChecksums gives the notes of a margin the checksums that they should have.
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

// FuzzMargin has anything as a margin beside a log of 20 records. What comes out of it
// follows those, is the same a second time, and Verify says the same.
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
		reports, err := Verify(t.Context(), FS(m), "", 0)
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

// TestFixTailChecksums holds FuzzMargin to reach what is behind the checksums.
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
