package rdbfile

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
)

// These tests cover what the files of real servers in internal/test/exchange/testdata do not: corruption and limits.

// listpackOf returns an RDB string with a listpack of short strings.
func listpackOf(elements ...string) string {
	var body string
	for _, e := range elements {
		body += string([]byte{0x80 | byte(len(e))}) + e + string([]byte{byte(len(e) + 1)})
	}
	size := byte(len(body) + 7)
	return string([]byte{size, size, 0, 0, 0, byte(len(elements)), 0}) + body + "\xff"
}

// bitmapOf returns the payload of a bitmap of size bytes that has one bucket.
func bitmapOf(size uint64, bucket string) string {
	offsets := "\x01\x00\x00\x00\x00\x00\x00\x00" + "\x00\x00\x00\x00" + bucket
	return string(appendLength(appendLength([]byte{byte(typeBitmap)}, size), uint64(len(offsets)))) + offsets
}

const (
	noBits    = "\x3a\x30\x00\x00" + "\x00\x00\x00\x00"
	twoBits   = "\x3a\x30\x00\x00" + "\x01\x00\x00\x00" + "\x00\x00\x01\x00" + "\x10\x00\x00\x00" // and their offsets
	twoRuns   = "\x3b\x30\x00\x00" + "\x01" + "\x00\x00\x00\x00" + "\x02\x00"                     // and the runs
	noTime    = "\x00\x00\x00\x00\x00\x00\x00\x00"
	template5 = "\xf2\x05\x02\x01f\x01g"
)

// currentPayloads maps payloads of Redis 8.10 and 8.12 to their elements.
var currentPayloads = map[string]string{
	"\x1d\x00" + listpackOf("f", "g") + listpackOf("0", "v", "w"): "f v  g w ",
	"\x1f\x01\x02\x01f\x01g\x01v\x01w":                            "f v  g w ",
	"\x22" + noTime + listpackOf("a", "0", "b", "0"):              "a b",

	bitmapOf(0, noBits):                                     "",
	bitmapOf(3, twoBits+"\x01\x00\x0f\x00"):                 "\x40\x01\x00",
	bitmapOf(3, twoRuns+"\x01\x00\x01\x00\x06\x00\x0b\x00"): "\x63\xff\xc0",
}

func TestPayloadsOfCurrentServers(t *testing.T) {
	for p, want := range currentPayloads {
		v, err := ReadPayload(appendFoot([]byte(p), 0, newestVersion))
		require.NoError(t, err, "%q", p)
		require.Equal(t, want, string(bytes.Join(v.Elements, []byte(" "))))
	}
}

func TestMalformedDataOfCurrentServers(t *testing.T) {
	for name, body := range map[string]string{
		"template defined twice":  template5 + template5,
		"empty template":          "\xf2\x05\x00",
		"undefined template":      template5 + named("k", "\x20\x06\x01v\x01w"),
		"too few values":          template5 + named("k", "\x1e"+listpackOf("5", "v")),
		"too many values":         template5 + named("k", "\x1e"+listpackOf("5", "v", "w", "x")),
		"no template ID":          template5 + named("k", "\x1e"+listpackOf()),
		"unknown format of names": named("k", "\x1f\x02\x01\x01f\x01v"),
		"member without a time":   named("k", "\x22"+noTime+listpackOf("a")),
		"bit beyond the length":   named("k", bitmapOf(1, twoBits+"\x01\x00\x08\x00")),
		"bits out of order":       named("k", bitmapOf(1, twoBits+"\x01\x00\x00\x00")),
		"overlapping runs":        named("k", bitmapOf(1, twoRuns+"\x00\x00\x03\x00\x03\x00\x01\x00")),
		"missing bits":            named("k", bitmapOf(1, twoBits)),
		"data after the bits":     named("k", bitmapOf(1, noBits+"x")),
		"unknown cookie":          named("k", bitmapOf(1, "cookie")),
	} {
		_, _, err := readAll(fileOf("REDIS0017", body), Options{Skip: true})
		require.ErrorIs(t, err, persist.ErrCorrupt, name)
	}
}

func TestCommandInDumpIsNotCalledCorrupt(t *testing.T) {
	_, _, err := readAll(fileOf("VALKEY081", "\xf2*1\r\n$4\r\nPING\r\n"), Options{Skip: true})
	require.ErrorIs(t, err, ErrUnsupported)
}

func TestExpansionIsLimited(t *testing.T) {
	large := bitmapOf(testMaxString, noBits)
	bitmaps := fileOf("REDIS0017", named("a", large)+named("b", large)+named("c", bitmapOf(1<<60, noBits))+plainKey)
	_, _, err := readSmall(bitmaps, Options{})
	require.ErrorIs(t, err, ErrUnsupported)
	require.ErrorContains(t, err, `the key "b"`)
	_, report, err := readSmall(bitmaps, Options{Skip: true})
	require.NoError(t, err)
	require.EqualValues(t, 2, report.Keys)
	require.Len(t, report.Skipped, 2)

	const nameLen = 1 << 15
	hashes := string(appendLength([]byte("\xf2\x00\x01"), nameLen)) + strings.Repeat("f", nameLen)
	hashes += strings.Repeat(named("k", "\x20\x00\x00"), 2*maxExpansion)
	_, _, err = readSmall(fileOf("REDIS0017", hashes), Options{})
	require.ErrorContains(t, err, whatLongTemplate)

	// Keys that are not selected are not expanded.
	for _, file := range [][]byte{bitmaps, fileOf("REDIS0017", hashes)} {
		_, _, err = readSmall(file, Options{Keep: func(int, []byte, Kind) bool { return false }})
		require.NoError(t, err)
	}
}

// compressedDumps returns the dumps of Valkey with each codec.
func compressedDumps(t testing.TB) (dumps [][]byte) {
	for _, codec := range []string{"lz4", "zstd"} {
		b, err := os.ReadFile("../../test/exchange/testdata/" + codec + "/dump.rdb")
		require.NoError(t, err)
		dumps = append(dumps, b)
	}
	return dumps
}

func TestCompressedFileIsVerified(t *testing.T) {
	for _, dump := range compressedDumps(t) {
		_, report, err := readAll(dump, Options{})
		require.NoError(t, err)
		require.False(t, report.Unchecked)
		require.EqualValues(t, len(dump), report.Bytes)

		broken := [][]byte{append(slices.Clip(dump), "more"...)}
		for _, i := range []int{8, 12, 20, len(dump) / 2, len(dump) - 9, len(dump) - 5, len(dump) - 1} {
			changed := slices.Clone(dump)
			changed[i] ^= 0x80
			broken = append(broken, changed, dump[:i])
		}
		for i, b := range broken {
			for _, follows := range []bool{false, true} {
				_, _, err := readAll(b, Options{Follows: follows})
				require.ErrorIs(t, err, persist.ErrCorrupt, i)
			}
		}

		_, err = NewReader(io.MultiReader(bytes.NewReader(dump[:100]), iotest.ErrReader(os.ErrPermission)), Options{})
		require.ErrorIs(t, err, os.ErrPermission)
		require.NotErrorIs(t, err, persist.ErrCorrupt)

		dump[len(compressedMagic)+1] = 3
		_, _, err = readAll(dump, Options{})
		require.ErrorIs(t, err, persist.ErrVersion)
	}
}

// lz4File returns a compressed file with one block and no checksums.
func lz4File(block []byte) []byte {
	b := binary.LittleEndian.AppendUint32([]byte("VCS\x01\x01\x00\x01"+lz4Magic+"\x40\x40\xc0"), uint32(len(block)))
	return append(append(b, block...), 0, 0, 0, 0)
}

// lz4Block is the dump of a string of 10 bytes, of which 9 are a back-reference.
const lz4Block = "\xe5VALKEY081\x00\x01k\x0av\x01\x00" + "\x90\xff" + noTime

func TestCompressedFileMayLackChecksum(t *testing.T) {
	chunks, report, err := readAll(lz4File([]byte(lz4Block)), Options{})
	require.NoError(t, err)
	require.True(t, report.Unchecked)
	require.Equal(t, "vvvvvvvvvv", string(keysFromChunks(t, chunks)["k"]))
}

// FuzzCompressed reads arbitrary bytes as a compressed file, and as the block of one.
func FuzzCompressed(f *testing.F) {
	for _, dump := range compressedDumps(f) {
		f.Add(dump)
	}
	f.Add([]byte(lz4Block))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, file := range [][]byte{b, lz4File(b)} {
			if _, report, err := readSmall(file, Options{Skip: true, Parts: 1}); err == nil {
				require.EqualValues(t, len(file), report.Bytes)
			}
		}
	})
}
