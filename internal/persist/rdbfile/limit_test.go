package rdbfile

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/persist"
)

// readWith reads the file b with the maximum string length lowered to the given number of bytes.
func readWith(t *testing.T, b string, most uint64, o Options) (Report, error) {
	r, err := NewReader(strings.NewReader(b), o)
	require.NoError(t, err)
	require.EqualValues(t, effect.MaxString, r.in.maxString)
	r.in.maxString = most
	for err == nil {
		_, err = r.Next()
	}
	if err == io.EOF {
		err = nil
	}
	return r.Report(), err
}

// TestLongStrings checks that a string over the limit is rejected with ErrTooLong, not ErrCorrupt, wherever it
// occurs, unless its key is filtered out.
func TestLongStrings(t *testing.T) {
	long := "\x14" + strings.Repeat("x", 20)
	for name, body := range map[string]string{
		"string": "\x00\x03key" + long, "packed string": "\x00\x03key\xc3\x05\x14\x00x\xe0\x0a\x00",
		"key": "\x00" + long + "\x01v", "element": "\x01\x03key\x02\x01a" + long, "member": "\x05\x03key\x01" + long + "12345678",
		"field": "\x04\x03key\x01" + long + "\x01v", "value": "\x04\x03key\x01\x01f" + long,
	} {
		file := "REDIS0004\xfe\x00" + body + "\x00\x05other\x01v\xff"
		report, err := readWith(t, file, 20, Options{})
		require.NoError(t, err, name)
		require.EqualValues(t, 2, report.Keys, name)
		_, err = readWith(t, file, 19, Options{Name: "old.rdb"})
		require.ErrorIs(t, err, persist.ErrTooLong, name)
		require.NotErrorIs(t, err, persist.ErrCorrupt, name)
		require.ErrorContains(t, err, "old.rdb has a string of 20 bytes", name)
		require.ErrorContains(t, err, "512 MiB", name)
	}
	big := "REDIS0004\x00\x03key\x80\x00\x04\x00\x00" + strings.Repeat("x", 4<<16) + "\x00\x05other\x01v\xff"
	_, err := readWith(t, big, 3<<16, Options{})
	require.ErrorIs(t, err, persist.ErrTooLong)
	report, err := readWith(t, big, 3<<16, Options{Keep: func(_ int, key []byte, _ Kind) bool { return string(key) == "other" }})
	require.NoError(t, err)
	require.EqualValues(t, 1, report.Left)
}

// TestOversizedLengthInShortFile checks that the error is both ErrTooLong and ErrCorrupt, since the file may be
// truncated or the length corrupt.
func TestOversizedLengthInShortFile(t *testing.T) {
	for _, n := range []uint64{effect.MaxString + 1, 1 << 62} {
		body := "\x00\x03key\x81" + string(binary.BigEndian.AppendUint64(nil, n)) + "few"
		_, _, err := readAll([]byte("REDIS0009"+body), Options{})
		require.ErrorIs(t, err, persist.ErrTooLong)
		require.ErrorIs(t, err, persist.ErrCorrupt)
		require.ErrorContains(t, err, `the key "key" of database 0`)
		_, err = ReadPayload(appendFoot([]byte("\x00"+body[5:]), 0, firstVersion))
		require.ErrorIs(t, err, persist.ErrTooLong)
	}
}

// TestOwnFilesUseLegacyStringLimit checks that files written by Reside may contain longer strings, which versions
// before the limit allowed.
func TestOwnFilesUseLegacyStringLimit(t *testing.T) {
	var out bytes.Buffer
	w, err := NewWriter(&out, persist.Snapshot{History: strings.Repeat("0", 32), Parts: 1}, Options{})
	require.NoError(t, err)
	require.NoError(t, w.Close())
	r, err := NewReader(&out, Options{})
	require.NoError(t, err)
	require.EqualValues(t, effect.MaxLegacyString, r.in.maxString)
}
