package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
)

// fixChecksums returns a copy of the segment b with correct checksums, so that the fuzzer reaches the code after
// checksum verification.
func fixChecksums(b []byte) []byte {
	b = bytes.Clone(b)
	if len(b) < headerSize {
		return b
	}
	binary.LittleEndian.PutUint64(b[8:], xxhash.Sum64(b[:8]))
	binary.LittleEndian.PutUint64(b[headerSize-8:], xxhash.Sum64(b[:headerSize-8]))
	h, _, why, err := parseHeader(b)
	if why != "" || err != nil {
		return b
	}
	salt := h.salt()
	for rest := b[headerSize:]; len(rest) >= headSize+minBody; {
		length := binary.LittleEndian.Uint32(rest[8:])
		n := headSize + min(int(length), len(rest)-headSize)
		binary.LittleEndian.PutUint16(rest[12:], check(length, salt))
		binary.LittleEndian.PutUint64(rest, xxhash.Sum64(rest[8:n])^salt)
		rest = rest[n:]
	}
	return b
}

// FuzzReplay replays arbitrary bytes as the last segment. The records must be consecutive, a second replay must
// return the same records, and Verify must agree.
func FuzzReplay(f *testing.F) {
	m := twoSegments(f)
	for _, name := range logs(f, m) {
		f.Add(read(f, m, name), false)
		f.Add(read(f, m, name), true)
	}
	last := read(f, m, logs(f, m)[1])
	f.Add(append(bytes.Clone(last), make([]byte, 100)...), false)
	f.Add(append(bytes.Clone(last), 0, 0, 0, 0, 0, 0, 0, 0, 0xF0, 0xFF, 0xFF, 0x7F, 0, 0, 1, 1, 1), true)
	f.Add([]byte(magic), false)
	f.Fuzz(func(t *testing.T, b []byte, checksums bool) {
		if checksums {
			b = fixChecksums(b)
		}
		m, name := vfstest.NewMem(), fileName{history, 10, 11}
		if h, _, why, err := parseHeader(b); why == "" && err == nil {
			name = h.name()
		}
		put(t, m, name.String(), b)
		_, verr := Verify(t.Context(), asFS(m), "", name.position)
		got, found, err := replay(t, m, name.position)
		require.Equal(t, err, verr)
		for i, r := range got {
			require.Equal(t, name.position+int64(i)+1, r.Position)
		}
		if err == nil {
			again, after, err := replay(t, m, name.position)
			require.NoError(t, err)
			require.Equal(t, got, again)
			require.Equal(t, found.Position, after.Position)
			require.Zero(t, after.Torn)
			return
		}
		repaired, found, err := replayWith(t, m, name.position, Options{Repair: true})
		if errors.Is(err, persist.ErrVersion) {
			return
		}
		require.NoError(t, err)
		require.Equal(t, got, repaired)
		require.NotEmpty(t, found.Repaired)
	})
}

// TestFixChecksums checks that FuzzReplay's modified inputs pass checksum verification.
func TestFixChecksums(t *testing.T) {
	m := twoSegments(t)
	name := logs(t, m)[1]
	b := read(t, m, name)
	require.Equal(t, b, fixChecksums(b))
	i := bytes.Index(b, []byte("what 15"))
	copy(b[i:], "that")
	put(t, m, name, b)
	_, _, err := replay(t, m, 0)
	require.ErrorIs(t, err, persist.ErrCorrupt)
	put(t, m, name, fixChecksums(b))
	got, _, err := replay(t, m, 0)
	require.NoError(t, err)
	require.Contains(t, string(got[14].Effects), "that 15")
}

// forged returns a segment that starts after position 10, with the given record bodies and valid checksums.
func forged(bodies ...[]byte) []byte {
	h := header{history, 10, 10, 11}
	b := h.encode()
	for _, body := range bodies {
		head := make([]byte, headSize)
		binary.LittleEndian.PutUint32(head[8:], uint32(len(body)))
		b = append(append(b, head...), body...)
	}
	return fixChecksums(b)
}

// TestInvalidRecordsWithValidChecksums checks that malformed records are treated as corruption or as a torn tail.
func TestInvalidRecordsWithValidChecksums(t *testing.T) {
	huge := bytes.Repeat([]byte{0xFF}, 9)
	for what, bodies := range map[string][][]byte{
		"not the next position":       {{2, 1, 0}},
		"the position of the header":  {{0, 1, 0}},
		"a position that is too big":  {append(append([]byte{}, huge...), 1, 1, 0)},
		"an unterminated varint":      {append(append([]byte{}, huge...), 0xFF, 0xFF)},
		"no clock":                    {{1, 1, 0x80}},
		"durable before 0":            {{1, 12, 0}},
		"a mark of a future position": {{1, 0, 0}},
		"a mark with effects":         {{1, 1, 0}, {1, 0, 0, 'x'}},
		"a mark with a clock":         {{1, 1, 0}, {1, 0, 2}},
	} {
		t.Run(what, func(t *testing.T) {
			m, name := vfstest.NewMem(), fileName{history, 10, 11}.String()
			put(t, m, name, forged(bodies...))
			got, found, err := replay(t, m, 10)
			require.Len(t, got, len(bodies)-1)
			if err != nil {
				require.ErrorIs(t, err, persist.ErrCorrupt)
				return
			}
			require.Positive(t, found.Torn)
		})
	}
	m, name := vfstest.NewMem(), fileName{history, 10, 11}.String()
	put(t, m, name, forged([]byte{1, 1, 0}, []byte{1, 0, 0}, []byte{2, 1, 3, 'x'}))
	got, _, err := replay(t, m, 10)
	require.NoError(t, err)
	require.Equal(t, []persist.Record{{Position: 11, Effects: []byte{}}, {Position: 12, Clock: -2, Effects: []byte("x")}}, got)
}

// TestDeclaredLengthsDoNotAllocate checks that Replay does not allocate memory for a large invalid record.
func TestDeclaredLengthsDoNotAllocate(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	body := append([]byte{1, 1, 0}, make([]byte, 64<<20)...)
	b := forged(body)
	b[len(b)-1] ^= 1 // an invalid 64 MiB record
	m, name := vfstest.NewMem(), fileName{history, 10, 11}.String()
	put(t, m, name, b)
	before := allocated()
	got, found, err := replay(t, m, 10)
	require.NoError(t, err)
	require.Empty(t, got)
	require.EqualValues(t, len(b)-headerSize, found.Torn)
	require.Less(t, allocated()-before, uint64(8<<20))
}

// TestRecordSearchIsBounded checks that the search for a valid record gives up on data full of plausible record
// headers.
func TestRecordSearchIsBounded(t *testing.T) {
	b := forged([]byte{1, 1, 0})
	h, _, _, _ := parseHeader(b)
	head := make([]byte, headSize)
	const size = 4 << 20
	binary.LittleEndian.PutUint32(head[8:], size/2)
	binary.LittleEndian.PutUint16(head[12:], check(size/2, h.salt()))
	b = append(b, bytes.Repeat(head, size/headSize)...)
	m, name := vfstest.NewMem(), fileName{history, 10, 11}.String()
	put(t, m, name, b)
	_, _, err := replay(t, m, 10)
	require.ErrorContains(t, asCorruption(t, err), "resembles records")
}
