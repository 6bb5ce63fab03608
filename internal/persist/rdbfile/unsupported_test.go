package rdbfile

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
)

const (
	// array is the type and value of an array from Redis 8.8, with an insert position and an element of each kind.
	array = "\x1c\x04\x01\x00\x00\x03\x01x\x01\x01\x01\x00\x00\x00\x00\x00\x00\x00\x02\x02\x00\x00\x00\x00\x00\x00\x0c@" +
		"\x03\x00\xc3\t\x1f\x01aa\xe0\x12\x00\x01aa"
	vectorSetID = "\x81\xbd\xe7-\xa2\xbb\x1e\xb4\x00"
	vectorSet   = "\x07" + vectorSetID + "\x02\x02\x05\x01x\x00"
	moduleAux   = "\xf7" + vectorSetID + "\x02\x02\x05\x01x\x00"
	plainKey    = "\x00\x01s\x01v"
)

// named returns a key with the given name. value is its type byte followed by its value.
func named(name, value string) string { return value[:1] + string(byte(len(name))) + name + value[1:] }

// keyMetaOf returns opKeyMeta with one item, whose class has a name of four lower-case letters.
func keyMetaOf(name string, optional bool) string {
	class := uint32(0)
	for _, c := range name {
		class = class<<6 | uint32(c-'a'+26)
	}
	if class <<= 8; optional {
		class |= 1
	}
	return "\xf3\x01" + string(binary.LittleEndian.AppendUint32(nil, class)) + "\x02\x05\x00"
}

// fileOf returns a file with the given header and items, and a correct checksum.
func fileOf(head, items string) []byte {
	b := []byte(head + items + "\xff")
	return binary.LittleEndian.AppendUint64(b, crcUpdate(0, b))
}

func TestUnsupportedDataIsNamedAndSkipped(t *testing.T) {
	for items, want := range map[string]Skipped{
		named("k", array):        {What: "an array", Key: "k"},
		named("k", vectorSet):    {What: "a value of a module", Key: "k", Module: "vectorset"},
		moduleAux:                {What: "data of a module", Module: "vectorset"},
		keyMetaOf("user", false): {What: "key metadata of a module", Key: "s", Module: "user"},
	} {
		want.Offset = headSize
		file := fileOf("REDIS0017", items+plainKey+"\x00\x01t\x01v")
		_, _, err := readAll(file, Options{})
		require.Equal(t, &UnsupportedError{"stream", want, true}, err)
		require.ErrorContains(t, err, want.Module)

		_, report, err := readAll(file, Options{Skip: true})
		require.NoError(t, err)
		require.Equal(t, []Skipped{want}, report.Skipped)
		require.EqualValues(t, 2, report.Keys)
	}
}

func TestExcludedKeysMayBeUnsupported(t *testing.T) {
	const expiry = "\xfc\x01\x00\x00\x00\x00\x00\x00\x00"
	for _, key := range []string{named("k", array), named("k", vectorSet), keyMetaOf("user", false) + "\x02\x01k\x01\x01m"} {
		byName := func(_ int, key []byte, _ Kind) bool { return string(key) == "s" }
		byType := func(_ int, _ []byte, kind Kind) bool { return kind.String() == "string" }
		for _, keep := range []func(int, []byte, Kind) bool{byName, byType} {
			_, report, err := readAll(fileOf("REDIS0017", moduleAux+key+plainKey), Options{Keep: keep})
			require.NoError(t, err)
			require.Equal(t, []int64{1, 1}, []int64{report.Keys, report.Left})
			require.Len(t, report.Skipped, 1, "expected only the module's aux data to be reported as skipped")
		}
		_, report, err := readAll(fileOf("REDIS0017", expiry+key+plainKey), Options{Now: 2})
		require.NoError(t, err)
		require.Equal(t, []int64{1, 1}, []int64{report.Keys, report.Expired})
		require.Empty(t, report.Skipped)

		_, _, err = readAll(fileOf("REDIS0017", key), Options{Keep: func(int, []byte, Kind) bool { return true }})
		require.ErrorIs(t, err, ErrUnsupported)
	}
}

func TestOptionalKeyMetadataIsDiscarded(t *testing.T) {
	meta := keyMetaOf("user", true)
	_, report, err := readAll(fileOf("REDIS0013", meta+plainKey+meta+"\x00\x01t\x01v"), Options{})
	require.NoError(t, err)
	require.EqualValues(t, 2, report.Keys)
	require.Equal(t, []Skipped{{What: keyMetadata, Key: "s", Offset: headSize, Module: "user"}}, report.Skipped)

	v, err := ReadPayload(appendFoot([]byte(meta+"\x00\x01v"), 0, 13))
	require.NoError(t, err)
	require.Equal(t, blobs("v"), v.Elements)
}

func TestUnsupportedPayloadIsNamed(t *testing.T) {
	for body, says := range map[string]string{array: "an array", vectorSet: "(vectorset)", keyMetaOf("user", false) + "\x00\x01v": "(user)"} {
		_, err := ReadPayload(appendFoot([]byte(body), 0, 14))
		require.ErrorIs(t, err, ErrUnsupported)
		require.ErrorContains(t, err, says)
	}
}

func TestSkipFuncDecidesForEachKey(t *testing.T) {
	r, err := NewReader(bytes.NewReader(fileOf("REDIS0017", named("a", array)+named("b", array))), Options{Skip: true})
	require.NoError(t, err)
	r.SkipFunc(func(s Skipped) bool { return s.Key == "a" })
	_, err = r.Next()
	require.ErrorIs(t, err, ErrUnsupported)
	require.ErrorContains(t, err, `"b"`)
}

func TestNewerFileIsRead(t *testing.T) {
	for head, newer := range map[string]bool{
		"REDIS0017": false, "REDIS0018": true, "REDIS0080": true, "VALKEY081": false, "VALKEY082": true,
	} {
		_, report, err := readAll(fileOf(head, plainKey), Options{})
		require.NoError(t, err, head)
		require.Equal(t, newer, report.Newer, head)
		require.EqualValues(t, 1, report.Keys, head)
	}
}

func TestChecksumTellsNewerFormatFromCorruption(t *testing.T) {
	long := "\x00\x01l\x80\x00\x08\x00\x00" + strings.Repeat("\xff", 2*inputSize)
	unknown := fileOf("REDIS0018", "\x63\x01k"+long)
	change := func(file []byte, i int, to string) []byte {
		file = bytes.Clone(file)
		copy(file[i:], to)
		return file
	}
	for name, c := range map[string]struct {
		file []byte
		is   error
		says string
	}{
		"new type":         {unknown, persist.ErrVersion, "version 18, with the unknown value type or opcode 99"},
		"new opcode":       {fileOf("REDIS0018", "\xf0"), persist.ErrVersion, "opcode 240"},
		"new in Valkey":    {fileOf("VALKEY082", named("k", array)), persist.ErrVersion, "opcode 28"},
		"new encoding":     {fileOf("REDIS0018", "\x00\x01k\xc9"), persist.ErrVersion, "unknown string encoding 9"},
		"padded":           {append(bytes.Clone(unknown), 0, 0, 0), persist.ErrVersion, "99"},
		"no checksum":      {change(unknown, len(unknown)-8, strings.Repeat("\x00", 8)), persist.ErrVersion, "99"},
		"known version":    {fileOf("REDIS0017", "\x63\x01k"), persist.ErrCorrupt, "unknown value type 99"},
		"corrupt type":     {change(fileOf("REDIS0018", plainKey+long), headSize, "\x63"), persist.ErrCorrupt, "99"},
		"corrupt version":  {change(fileOf("REDIS0012", plainKey), 7, "9"), persist.ErrCorrupt, "checksum mismatch"},
		"truncated":        {unknown[:1000], persist.ErrCorrupt, "99"},
		"truncated, known": {fileOf("REDIS0018", long)[:1000], persist.ErrCorrupt, "unexpected end"},
	} {
		_, _, err := readAll(c.file, Options{})
		require.ErrorIs(t, err, c.is, name)
		require.ErrorContains(t, err, c.says, name)
		if c.is == persist.ErrVersion {
			require.NotErrorIs(t, err, persist.ErrCorrupt, name)
		}
	}
}

// TestNewerStreamIsNotReadToItsEnd checks that a Reader does not look for the checksum in a stream that may never
// end, such as that of a primary.
func TestNewerStreamIsNotReadToItsEnd(t *testing.T) {
	rest := strings.NewReader("more")
	r, err := NewReader(io.MultiReader(strings.NewReader("REDIS0018\x63"), rest), Options{Follows: true})
	require.NoError(t, err)
	_, err = r.Next()
	require.ErrorIs(t, err, persist.ErrVersion)
	require.Equal(t, len("more"), rest.Len())
}

func TestNewerPayloadIsRead(t *testing.T) {
	for version, newer := range map[uint16]bool{17: false, 18: true, 80: false, 81: false, 82: true} {
		v, err := ReadPayload(appendFoot([]byte("\x00\x01v"), 0, version))
		require.NoError(t, err)
		require.Equal(t, newer, v.Newer, version)
		sources, err := ReadLibraries(appendFoot([]byte("\xf5\x01f"), 0, version))
		require.NoError(t, err)
		require.Equal(t, blobs("f"), sources)

		unknown := appendFoot([]byte("\x63\x01v"), 0, version)
		_, err = ReadPayload(unknown)
		_, libraryErr := ReadLibraries(unknown)
		if !newer {
			require.ErrorIs(t, err, persist.ErrCorrupt)
			require.ErrorIs(t, libraryErr, ErrNoLibrary)
			continue
		}
		for _, err := range []error{err, libraryErr} {
			require.ErrorIs(t, err, persist.ErrVersion)
			require.ErrorIs(t, err, ErrPayload)
			require.ErrorContains(t, err, "opcode 99")
		}
	}
}

func TestOnlyRecentPayloadsMayLackChecksum(t *testing.T) {
	for version, want := range map[string]error{"\x0b": ErrPayload, "\x0c": nil, "\x0e": nil, "\x50": ErrPayload} {
		_, err := ReadPayload([]byte("\x00\x01v" + version + strings.Repeat("\x00", 9)))
		require.Equal(t, want, err, version)
	}
}

func TestEmptyRecordsOfBundledModulesAreIgnored(t *testing.T) {
	read := func(module, items string) (Report, error) {
		id := moduleEncoding(&keyState{typ: &dataType{name: module}}, 20).head
		_, report, err := readAll(fileOf("REDIS0011", "\xf7"+string(id)+"\x02\x01"+items+"\x00"+plainKey), Options{})
		return report, err
	}
	for _, module := range []string{"ft_index0", "scdtype00", "GearsType", "graphdata"} {
		for _, items := range []string{"", "\x02\x00"} {
			report, err := read(module, items)
			require.NoError(t, err, module)
			require.Empty(t, report.Skipped)
			require.EqualValues(t, 1, report.Keys)
		}
		for _, items := range []string{"\x02\x01\x02\x00", "\x02\x00\x05\x01x"} {
			_, err := read(module, items)
			require.ErrorIs(t, err, ErrUnsupported, module)
		}
	}
	_, err := read("different", "\x02\x00")
	require.ErrorIs(t, err, ErrUnsupported)
}
