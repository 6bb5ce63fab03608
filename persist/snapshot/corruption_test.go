package snapshot

import (
	"bytes"
	"encoding/binary"
	"runtime"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/s2"
	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/residedb/reside/persist"
)

// TestEveryFlippedBitIsFound flips each bit of a small snapshot.
func TestEveryFlippedBitIsFound(t *testing.T) {
	about, chunks := sample()
	b := written(t, about, chunks, Options{})
	for bit := range len(b) * 8 {
		b[bit/8] ^= 1 << (bit % 8)
		_, got, err := readAll(bytes.NewReader(b), Options{Name: "file"})
		b[bit/8] ^= 1 << (bit % 8)
		d := asCorruption(t, err, "bit %d", bit)
		require.Equal(t, "file", d.File)
		require.LessOrEqual(t, d.Offset, int64(bit/8), "bit %d", bit)
		require.Equal(t, chunks[:len(got)], append([]persist.Chunk{}, got...),
			"bit %d: the chunks before the corruption must be intact", bit)
	}
	verified(t, b)
}

// TestEveryTruncationIsFound truncates a small snapshot at each byte.
func TestEveryTruncationIsFound(t *testing.T) {
	about, chunks := sample()
	b := written(t, about, chunks, Options{})
	for n := range len(b) {
		_, _, err := readAll(bytes.NewReader(b[:n]), Options{})
		require.EqualValues(t, n, asCorruption(t, err, n).Offset)
	}
}

// TestTrailingDataIsRejected checks that only zeros, with which some backends pad the last page, may follow the
// trailer.
func TestTrailingDataIsRejected(t *testing.T) {
	about, chunks := sample()
	b := written(t, about, chunks, Options{})
	for _, more := range [][]byte{{1}, {0, 0, 1}, b} {
		_, _, err := readAll(bytes.NewReader(append(bytes.Clone(b), more...)), Options{})
		require.EqualValues(t, len(b), asCorruption(t, err).Offset)
	}
	_, got, err := readAll(bytes.NewReader(append(bytes.Clone(b), make([]byte, 512)...)), Options{})
	require.NoError(t, err)
	require.Equal(t, chunks, got)
}

// frames splits a snapshot into its prefix, header, chunks and trailer.
func frames(t *testing.T, b []byte) (all [][]byte) {
	t.Helper()
	all = append(all, b[:prefixSize])
	for b = b[prefixSize:]; len(b) > 0; {
		h, why := parseHead((*[headSize]byte)(b))
		require.Empty(t, why)
		n := headSize + h.stored
		all = append(all, b[:n])
		b = b[n:]
	}
	return all
}

// TestRearrangedFramesAreDetected omits, duplicates and swaps frames.
func TestRearrangedFramesAreDetected(t *testing.T) {
	about, chunks := sample()
	all := frames(t, written(t, about, chunks, Options{}))
	require.Len(t, all, 7)
	other := about
	other.Position++
	foreign := frames(t, written(t, other, chunks, Options{}))
	for i := range all {
		for name, changed := range map[string][][]byte{
			"left out": append(append([][]byte{}, all[:i]...), all[i+1:]...),
			"doubled":  append(append([][]byte{}, all[:i+1]...), all[i:]...),
		} {
			_, _, err := readAll(bytes.NewReader(bytes.Join(changed, nil)), Options{})
			requireCorruption(t, err, "%d %s", i, name)
		}
		for j := range i {
			changed := append([][]byte{}, all...)
			changed[i], changed[j] = changed[j], changed[i]
			_, _, err := readAll(bytes.NewReader(bytes.Join(changed, nil)), Options{})
			requireCorruption(t, err, "%d and %d", i, j)
		}
	}
	all[1] = foreign[1]
	_, _, err := readAll(bytes.NewReader(bytes.Join(all, nil)), Options{})
	requireCorruption(t, err, "the header of another snapshot")
}

func TestNewerVersionIsNotCorruption(t *testing.T) {
	about, chunks := sample()
	b := written(t, about, chunks, Options{})
	copy(b, prefix(version+1))
	_, _, err := readAll(bytes.NewReader(b), Options{Name: "it"})
	require.ErrorIs(t, err, persist.ErrVersion)
	require.NotErrorIs(t, err, persist.ErrCorrupt)
	require.ErrorContains(t, err, "has version 2")
	copy(b, prefix(0))
	_, _, err = readAll(bytes.NewReader(b), Options{})
	requireCorruption(t, err)
}

func TestReaderDiagnosesOtherFormats(t *testing.T) {
	for says, b := range map[string][]byte{"file is empty": nil, "unexpected end of file": []byte(magic), "a Redis RDB file": []byte("REDIS0011 and so on, and so on"), "zero-filled": make([]byte, 1<<10)} {
		_, _, err := readAll(bytes.NewReader(b), Options{})
		require.Contains(t, asCorruption(t, err).Reason, says)
	}
}

// forged builds a stream with valid checksums from an arbitrary header and frames.
func forged(header []byte, frames ...[]byte) []byte {
	b := append(prefix(version), frame(headOf(kindHeader, header), header)...)
	return append(b, bytes.Join(frames, nil)...)
}

// chunkWithReservedByte returns a chunk frame with a nonzero reserved byte.
func chunkWithReservedByte(payload string) []byte {
	h := headOf(kindChunk, []byte(payload))
	h.keys = 1
	b := frame(h, []byte(payload))
	b[3] = 1
	binary.LittleEndian.PutUint64(b[28:], xxhash.Sum64(b[:28]))
	return b
}

func frame(h head, payload []byte) []byte {
	b := h.encode()
	return append(b[:], payload...)
}

// withTrailer appends the trailer t to b, with the correct stream checksum.
func withTrailer(b []byte, t trailer) []byte {
	sum := xxhash.New()
	_, _ = sum.Write(b[:prefixSize])
	for rest := b[prefixSize:]; len(rest) > 0; {
		_, _ = sum.Write(rest[:headSize])
		rest = rest[headSize+binary.LittleEndian.Uint32(rest[12:]):]
	}
	t.sum = sum.Sum64()
	return append(b, frame(headOf(kindTrailer, t.encode()), t.encode())...)
}

// TestInvalidFramesWithValidChecksums checks that each kind of malformed frame is reported as corruption.
func TestInvalidFramesWithValidChecksums(t *testing.T) {
	good, err := encodeHeader(persist.Snapshot{Parts: 1, Keys: 1}, "")
	require.NoError(t, err)
	encode := func(v any) []byte {
		b, err := msgpack.Marshal(v)
		require.NoError(t, err)
		return b
	}
	// whole builds a stream with a one-key chunk and a matching trailer.
	whole := func(header []byte, chunk []byte) []byte {
		h, _ := parseHead((*[headSize]byte)(chunk))
		return withTrailer(forged(header, chunk), trailer{chunks: 1, keys: 1, effects: int64(h.raw)})
	}
	chunk := func(payload string, change func(h *head)) []byte {
		h := headOf(kindChunk, []byte(payload))
		h.keys = 1
		change(&h)
		return frame(h, []byte(payload))
	}
	one := chunk("x", func(*head) {})
	_, _, err = readAll(bytes.NewReader(whole(good, one)), Options{})
	require.NoError(t, err, "the test's hand-built file must be valid before it is altered")

	long := encode(map[string]any{"parts": 1, "keys": 1, "more": string(make([]byte, maxHeader))})
	block := string(s2.Encode(nil, make([]byte, maxPacked+1)))
	magicless := whole(good, one)
	magicless[0]++
	for name, c := range map[string]struct {
		b      []byte
		reason string
	}{
		"magic":             {fixChecksums(magicless), "not a snapshot file"},
		"version":           {fixChecksums(append(prefix(0), whole(good, one)[prefixSize:]...)), "invalid format version 0"},
		"no map":            {whole([]byte("x"), one), "malformed"},
		"empty header":      {whole(nil, one), "malformed"},
		"half a header":     {whole(good[:len(good)-1], one), "malformed"},
		"more than header":  {whole(append(bytes.Clone(good), 0), one), "data after the header"},
		"negative position": {whole(encode(header{Position: -1}), one), "position -1 is negative"},
		"negative keys":     {whole(encode(header{Keys: -1}), one), "key count -1 is negative"},
		"huge parts":        {whole(encode(header{Parts: 1 << 40}), one), "part count"},
		"huge databases":    {whole(encode(header{Databases: 1 << 40}), one), "database count"},
		"long header":       {whole(long, one), "header frame is missing or invalid"},
		"header's kind":     {fixChecksums(append(prefix(version), append(chunk(string(good), func(*head) {}), whole(good, one)[prefixSize+headSize+len(good):]...)...)), "header frame is missing or invalid"},
		"second header":     {whole(good, frame(headOf(kindHeader, good), good)), "unknown frame kind"},
		"kind":              {whole(good, chunk("x", func(h *head) { h.kind = 'X' })), "unknown frame kind"},
		"coding":            {whole(good, chunk("x", func(h *head) { h.coding = 2 })), "unknown frame encoding"},
		"spare bytes":       {whole(good, chunkWithReservedByte("x")), "reserved bytes"},
		"part":              {whole(good, chunk("x", func(h *head) { h.part = 1 })), "part 1 is out of range"},
		"part overflow":     {whole(good, chunk("x", func(h *head) { h.part = 1 << 31 })), "part 2147483648 is out of range"},
		"two lengths":       {whole(good, chunk("x", func(h *head) { h.raw = 2 })), "different stored and raw lengths"},
		"no block":          {whole(good, chunk("x", func(h *head) { h.raw, h.coding = 2, packed })), "cannot decompress"},
		"packed, larger":    {whole(good, chunk("\x01\x00x", func(h *head) { h.raw, h.coding = 1, packed })), "invalid lengths"},
		"packed, huge":      {whole(good, chunk(block, func(h *head) { h.raw, h.coding = maxPacked+1, packed })), "invalid lengths"},
		"too long":          {forged(good, chunk("x", func(h *head) { h.raw, h.stored = 1<<31, 1<<31 })), "frame of 2147483648 bytes"},
		"trailer's size":    {forged(good, one, frame(headOf(kindTrailer, make([]byte, 31)), make([]byte, 31))), "trailer has the wrong size"},
		"too few keys":      {withTrailer(forged(good, chunk("x", func(h *head) { h.keys = 0 })), trailer{chunks: 1, effects: 1}), "0 keys, but its header declares 1"},
		"trailer's keys":    {withTrailer(forged(good, one), trailer{chunks: 1, keys: 2, effects: 1}), "chunks are missing"},
		"trailer's chunks":  {withTrailer(forged(good, one), trailer{chunks: 2, keys: 1, effects: 1}), "chunks are missing"},
		"trailer's bytes":   {withTrailer(forged(good, one), trailer{chunks: 1, keys: 1, effects: 2}), "chunks are missing"},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, err := readAll(bytes.NewReader(c.b), Options{})
			require.Contains(t, asCorruption(t, err).Reason, c.reason)
		})
	}
}

func TestUnknownHeaderFieldsAreSkipped(t *testing.T) {
	b, err := msgpack.Marshal(map[string]any{"position": 7, "later": []any{map[string]any{"a": 1}, "b"}})
	require.NoError(t, err)
	about, _, err := readAll(bytes.NewReader(withTrailer(forged(b), trailer{})), Options{})
	require.NoError(t, err)
	require.Equal(t, persist.Snapshot{Position: 7}, about)
}

// TestDeclaredChunkSizeDoesNotAllocate reads a chunk that declares 2 GiB but contains 2 MiB.
func TestDeclaredChunkSizeDoesNotAllocate(t *testing.T) {
	good, err := encodeHeader(persist.Snapshot{Parts: 1}, "")
	require.NoError(t, err)
	h := head{kind: kindChunk, stored: MaxChunk, raw: MaxChunk}
	b := forged(good, frame(h, make([]byte, 2<<20)))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, _, err = readAll(bytes.NewReader(b), Options{})
	runtime.ReadMemStats(&after)
	require.EqualValues(t, len(b), asCorruption(t, err).Offset)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(16<<20))
}
