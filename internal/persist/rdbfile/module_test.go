package rdbfile

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/bloom"
	"github.com/residedb/reside/internal/ds/jsondoc"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
)

// Values without their type byte. The filter is from Redis 8.8, after BF.RESERVE k 0.001 2 NONSCALING and
// BF.MADD k 1 2. The document is from Valkey 9.1.
const (
	storedFilter = "\x810\x16\xe5\xa2\x89\xbe\xf8\x04\x02\x02\x02\x01\x02\r\x02\x02\x02\x02\x04\xfc\xa9\xf1\xd2MbP?\x02\n" +
		"\x04\xcd!O(S\xc1,@\x02@@\x02\x00\x05\b\x05\xc0\x03\x14p\x05P\x1e\x02\x02\x00"
	storedDocument = jsonID + "\x03\x05\x13" + `{"z":2,"a":[1.0,2]}` + "\x00"

	jsonID = "\x81\x45\xe2\x52\x38\xdf\x91\x2c" // the next byte is the version
)

func modulePayload(value string) []byte { return appendFoot([]byte("\x07"+value), 0, firstVersion) }

func TestModuleValuesAreWrittenAsTheyWereRead(t *testing.T) {
	for name, value := range map[string]string{"MBbloom--": storedFilter, "ReJSON-RL": storedDocument} {
		v, err := ReadPayload(modulePayload(value))
		require.NoError(t, err)
		require.Equal(t, name, v.Kind.String())
		written, err := AppendPayload(nil, v)
		require.NoError(t, err)
		require.Equal(t, modulePayload(value), written)
		for n := range len(value) {
			_, err := ReadPayload(modulePayload(value[:n]))
			require.ErrorIs(t, err, persist.ErrCorrupt, "%s cut to %d bytes", name, n)
		}
	}
}

func TestVersionsOfJSONEncoding(t *testing.T) {
	for _, value := range []string{"\x02\x05\x05[1e0]\x02\x01\x05\x01i\x05\x01$", "\x03\x05\x07[ 1.0 ]", "\x04\x05\x04\x81\xf9\x3c\x00"} {
		v, err := ReadPayload(modulePayload(jsonID + value + "\x00"))
		require.NoError(t, err)
		require.Equal(t, [][]byte{[]byte("[1.0]")}, v.Elements)
	}
}

// cborCases maps hexadecimal CBOR to its text, or to "" if it must be rejected.
var cborCases = map[string]string{
	"00": "0", "1818": "24", "1bffffffffffffffff": "18446744073709551615", "3903e7": "-1000", "3b7fffffffffffffff": "-9223372036854775808",
	"f90001": "5.960464477539063e-8", "f9c400": "-4.0", "fa47c35000": "100000.0", "fb3ff199999999999a": "1.1",
	"83f4f5f6": "[false,true,null]", "62220a": `"\"\n"`, "a2617a01616180": `{"z":1,"a":[]}`,
	"d8404201ff": "[1,255]", "d84d44feff0100": "[-2,1]", "d8414401000002": "[256,2]", "d85442003e": "[1.5]",
	"d855440000c03f": "[1.5]", "d85648000000000000f83f": "[1.5]", "da0001000042c03f": "[1.5]",
	// Typed arrays of FP16, BF16 and FP32 have the digits that Redis prints. A single number is exact.
	"d8544c662e66ae4842ff7b01000080": "[0.1,-0.1,3.14,65504.0,6e-8,-0.0]", "da0001000046cd3d49400100": "[0.1,3.14,9e-41]",
	"d85548cdcccc3ddb0f4940": "[0.1,3.1415927]", "f92e66": "0.0999755859375", "fa3dcccccd": "0.10000000149011612",
	"d85442007c": "", "da0001000042807f": "", "da0001000042c07f": "", "d855440000807f": "",
	"": "", "0000": "", "9f00ff": "", "f97c00": "", "f7": "", "4100": "", "c100": "", "d84543000000": "", "d85340": "",
	"9bffffffffffffffff": "", "3bffffffffffffffff": "",
}

func TestCBOR(t *testing.T) {
	for in, want := range cborCases {
		b, _ := hex.DecodeString(in)
		if got, err := cborToJSON(b); want == "" {
			require.Error(t, err, in)
		} else {
			require.NoError(t, err, in)
			require.Equal(t, want, string(got))
		}
	}
	_, err := cborToJSON(append(bytes.Repeat([]byte{0x81}, jsondoc.MaxStoredDepth+1), 0))
	require.Error(t, err)
}

func FuzzCBOR(f *testing.F) {
	for in := range cborCases {
		b, _ := hex.DecodeString(in)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if text, err := (jsonLayout{cbor: true}).check(b); err == nil {
			again, err := jsonLayout{}.check(text)
			require.NoError(t, err)
			require.Equal(t, text, again)
		}
	})
}

// readChunks reads a file to its end.
func readChunks(file []byte, o Options) (chunks []persist.Chunk, report Report, err error) {
	r, err := NewReader(bytes.NewReader(file), o)
	for err == nil {
		var c persist.Chunk
		if c, err = r.Next(); err == nil {
			chunks = append(chunks, c)
		} else if err == io.EOF {
			return chunks, r.Report(), nil
		}
	}
	return nil, report, err
}

func TestUnreadableModuleValuesCanBeSkipped(t *testing.T) {
	for value, says := range map[string]string{
		jsonID + "\x05\x05\x011\x00":                                   "a value of a module (ReJSON-RL)",
		jsonID + "\x03\x05\x02[1\x00":                                  "a JSON document that cannot be read",
		strings.Replace(storedFilter, "\x02\r\x02", "\x02\x01\x02", 1): "a Bloom filter", // with a 32-bit hash
	} {
		file := []byte("REDIS0009\x07\x01k" + value + "\x00\x01s\x01v\xff\x00\x00\x00\x00\x00\x00\x00\x00")
		_, _, err := readChunks(file, Options{})
		require.ErrorIs(t, err, ErrUnsupported)
		require.ErrorContains(t, err, says)
		_, err = ReadPayload(modulePayload(value))
		require.ErrorContains(t, err, says)

		_, report, err := readChunks(file, Options{Skip: true})
		require.NoError(t, err)
		require.Equal(t, "1 k", fmt.Sprint(report.Keys, " ", report.Skipped[0].Key))
		_, report, err = readChunks(file, Options{Keep: func(_ int, key []byte, _ Kind) bool { return key[0] == 's' }})
		require.NoError(t, err)
		require.Equal(t, [2]int64{1, 1}, [2]int64{report.Keys, report.Left})
	}
}

func TestFilterSpansChunks(t *testing.T) {
	h, err := bloom.NewHeader(bloom.Params{ErrorRate: 0.001, Capacity: 50_000, Expansion: 2})
	require.NoError(t, err)
	f := bloom.New(h)
	for i := 0; len(f.Layers) < 2; i++ {
		_, _ = f.Add(fmt.Append(nil, i), nil)
	}
	v := Value{Kind: effect.Bloom}
	for i := range f.Len() {
		v.Elements = append(v.Elements, f.Piece(i))
	}
	payload, err := AppendPayload(nil, v)
	require.NoError(t, err)
	got, err := ReadPayload(payload)
	require.NoError(t, err)
	require.Equal(t, v, got)

	value := string(payload[1 : len(payload)-footSize])
	chunks, _, err := readChunks([]byte("REDIS0009\x07\x01k"+value+"\xff\x00\x00\x00\x00\x00\x00\x00\x00"), Options{Parts: 1})
	require.NoError(t, err)
	require.Greater(t, len(chunks), 3)
	var out strings.Builder
	w, err := NewWriter(&out, persist.Snapshot{Parts: 1, Keys: 1}, Options{})
	require.NoError(t, err)
	for _, c := range chunks {
		require.NoError(t, w.Write(c))
	}
	require.NoError(t, w.Close())
	require.True(t, strings.Contains(out.String(), value))

	v.Elements = v.Elements[:2]
	_, err = AppendPayload(nil, v)
	require.ErrorIs(t, err, ErrInvalid)
}

func TestOversizedDocumentIsNotBuilt(t *testing.T) {
	text := []byte("[" + strings.Repeat("[[[[[[[[[[]]]]]]]]]],", 520_000) + "0]")
	var err error
	allocated := testenv.Allocated(func() { _, err = jsonLayout{}.check(text) })
	require.ErrorIs(t, err, jsondoc.ErrTooLarge)
	require.Less(t, allocated, int64(len(text)))
}
