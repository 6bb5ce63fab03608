package rdbfile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/persist"
)

func eight(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }

// written lists values of every kind, with elements as effects represent them, and their encoding in a payload. The
// file field is set if the encoding in a file, where the value is written in two chunks, is different.
var written = []struct {
	kind, form int64
	elements   []string
	payload    string
	file       string
}{
	{effect.String, 0, []string{"-12345"}, "\x00\xc1\xc7\xcf", ""},
	{effect.String, 0, []string{strings.Repeat("abc", 20)}, "\x00<" + strings.Repeat("abc", 20), "\x00\xc3\x07<\x02abc\xe00\x02"},
	{effect.String, 0, []string{"hel", "lo"}, "\x00\x05hello", ""},
	{effect.List, 0, []string{"b", "", "b", "70000"}, "\x01\x04\x01b\x00\x01b\xc2p\x11\x01\x00", ""},
	{effect.Set, 0, []string{"b", "1"}, "\x02\x02\x01b\xc0\x01", ""},
	{effect.ZSet, 0, []string{"a", eight(math.Float64bits(1.5)), "b", eight(math.Float64bits(math.Inf(-1)))},
		"\x05\x02\x01a\x00\x00\x00\x00\x00\x00\xf8?\x01b\x00\x00\x00\x00\x00\x00\xf0\xff", ""},
	{effect.Hash, 0, []string{"f", "v", "", "g", "7", ""}, "\x04\x02\x01f\x01v\x01g\xc0\x07", ""},
	{effect.Hash, 1, []string{"f", "v", eight(5000), "g", "7", "", "h", "", eight(5070)},
		"\x18\x88\x13\x00\x00\x00\x00\x00\x00\x03\x01\x01f\x01v\x00\x01g\xc0\x07@G\x01h\x00",
		"\x18\x00\x00\x00\x00\x00\x00\x00\x00\x03S\x89\x01f\x01v\x00\x01g\xc0\x07S\xcf\x01h\x00"}, // the minimum expiration time is not known yet
	{effect.Stream, 2, []string{"b" + entryID + entryBlock, "s" + entryID + "\x00\x00\x01\x01\x05\x01\x00"},
		"\x13\x01\x10" + entryID + "\x1d" + entryBlock + "\x01\x05\x01\x05\x01\x00\x00\x01\x00", ""},
	{effect.Stream, 3, []string{"b" + entryID + entryBlock, "s" + entryID + "\x00\x00\x01\x01\x05\x01\x01", "g" + entryID + "\x02\x01\x01g", "c\xe8\x07\x85\x07c", "p" + entryID + "\x84\x07\x02\x00"},
		"\x15\x01\x10" + entryID + "\x1d" + entryBlock + "\x01\x05\x01\x05\x01\x00\x00\x01\x01\x01g\x05\x01\x01\x01" + entryID + "\x84\x03\x00\x00\x00\x00\x00\x00\x02" +
			"\x01\x01c\xe8\x03\x00\x00\x00\x00\x00\x00\x84\x03\x00\x00\x00\x00\x00\x00\x01" + entryID, ""},
}

// The ID 5-1, and a stream block that contains only that entry, {f: v}.
const (
	entryID    = "\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x01"
	entryBlock = "\x1d\x00\x00\x00\n\x00\x01\x01\x00\x01\x01\x01\x81f\x02\x00\x01\x02\x01\x00\x01\x00\x01\x81v\x02\x04\x01\xff"
)

func blobs(elements ...string) (all [][]byte) {
	for _, e := range elements {
		all = append(all, []byte(e))
	}
	return all
}

// TestGoldenValueEncodings checks that the encoding of every kind of value stays the same, byte for byte.
func TestGoldenValueEncodings(t *testing.T) {
	var out bytes.Buffer
	w, err := NewWriter(&out, persist.Snapshot{Keys: 100, Parts: 1, Timed: 1}, Options{Compress: true})
	require.NoError(t, err)
	write := func(keys int, op effect.Op, ints []int64, all [][]byte) {
		require.NoError(t, w.Write(persist.Chunk{Keys: keys, Effects: effect.Append(nil, false, op, 0, []byte("key"), ints, all)}))
	}
	requireWritten := func(want string) {
		t.Helper()
		require.NoError(t, w.out.Flush())
		require.Equal(t, "\xfe\x00\xfc\x07\x00\x00\x00\x00\x00\x00\x00"+want[:1]+"\x03key"+want[1:], out.String())
		out.Reset()
	}
	require.NoError(t, w.out.Flush())
	out.Reset()
	for _, v := range written {
		all, each := blobs(v.elements...), partsOf(v.kind)
		whole, n := all, int64(len(all)/each)
		if v.kind == effect.String {
			whole = blobs(strings.Join(v.elements, ""))
			n = int64(len(whole[0]))
		}
		b, err := AppendPayload([]byte("before"), Value{Kind: Kind(v.kind), Form: v.form, Elements: whole})
		require.NoError(t, err)
		require.Equal(t, "before"+v.payload, string(b[:len(b)-footSize]))
		if len(all) == 1 {
			write(1, effect.StringPut, []int64{7, 0}, all)
		} else {
			write(1, effect.Build, []int64{v.kind, 7, v.form, n}, all[:each])
			write(0, effect.Extend, nil, all[each:])
		}
		requireWritten(cmp.Or(v.file, v.payload))
	}
	write(1, effect.Build, []int64{effect.List, 7, 0, effect.Open}, blobs("a"))
	write(0, effect.Extend, nil, blobs("b"))
	write(0, effect.Extend, nil, nil)
	requireWritten("\x01\x02\x01a\x01b")
}

// TestAppendPayloadRejectsInvalidValue covers unknown kinds and values with missing elements.
func TestAppendPayloadRejectsInvalidValue(t *testing.T) {
	for _, v := range []Value{{}, {Kind: 15, Elements: blobs("a")}, {Kind: -1, Elements: blobs("a")}, {Kind: effect.List}, {Kind: effect.ZSet, Elements: blobs("a")}} {
		b, err := AppendPayload([]byte("before"), v)
		require.ErrorIs(t, err, ErrInvalid, "%v", v)
		require.Equal(t, "before", string(b))
	}
}
