package marshal

import (
	"encoding"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
)

// A storedForm is a value with its encoding, which must not change between versions.
type storedForm struct {
	name    string
	value   any
	encoded string
}

type (
	storedNumbers struct {
		I   int
		I8  int8
		I16 int16
		I32 int32
		I64 int64
		U   uint
		U8  uint8
		U16 uint16
		U32 uint32
		U64 uint64
		F32 float32
		F64 float64
		B   bool
		D   time.Duration
	}
	storedNames struct {
		Plain  string
		Short  string `msgpack:"s"`
		Never  string `msgpack:"-"`
		Maybe  string `msgpack:",omitempty"`
		Before string `msgpack:"now,alias:once"`
		JSON   string `json:"other"`
	}
	storedArray struct {
		_msgpack struct{} `msgpack:",as_array"` //nolint:unused // msgpack looks for it
		A        int
		B        string
	}
	storedBase  struct{ ID int }
	storedOuter struct {
		storedBase
		*StoredMore
		Name string
	}
	// StoredMore is exported because it is embedded by pointer.
	StoredMore struct{ More []string }
	storedNode struct {
		V    int
		Next *storedNode
	}
	storedInterned struct {
		A string `msgpack:",intern"`
		B string `msgpack:",intern"`
		C any    `msgpack:",intern"`
	}
	storedMarshalers struct {
		Addr netip.Addr
		Sum  *big.Int
		At   *url.URL
	}
	storedPair  struct{ a, b int }
	storedPairs struct {
		One  storedPair
		Two  *storedPair
		Last string
	}
	storedRaw  struct{ text string }
	storedText string
	storedExt  struct{ n byte }
)

func (p *storedPair) EncodeMsgpack(e *msgpack.Encoder) error { return e.EncodeMulti(p.a, p.b) }
func (p *storedPair) DecodeMsgpack(d *msgpack.Decoder) error { return d.DecodeMulti(&p.a, &p.b) }

func (r storedRaw) MarshalMsgpack() ([]byte, error) { return msgpack.Marshal([]string{r.text}) }
func (r *storedRaw) UnmarshalMsgpack(b []byte) error {
	var list []string
	err := msgpack.Unmarshal(b, &list)
	r.text = strings.Join(list, "")
	return err
}

func (x storedText) MarshalText() ([]byte, error) { return []byte("<" + x + ">"), nil }
func (x *storedText) UnmarshalText(text []byte) error {
	*x = storedText(strings.Trim(string(text), "<>"))
	return nil
}

func (x *storedExt) MarshalMsgpack() ([]byte, error) { return []byte{x.n}, nil }
func (x *storedExt) UnmarshalMsgpack(b []byte) error { x.n = b[0]; return nil }

var _ encoding.TextMarshaler = storedText("")

// intsForm returns the form of a short []int. It leaves out the last numbers if they overflow a 32-bit int.
func intsForm(name string, numbers []int64, stored string) storedForm {
	var ints []int
	for _, n := range numbers {
		switch {
		case int64(int(n)) == n:
			ints = append(ints, int(n))
		case int64(uint32(n)) == n:
			stored = string([]byte{stored[0] - 1}) + stored[1:len(stored)-5]
		default:
			stored = string([]byte{stored[0] - 1}) + stored[1:len(stored)-9]
		}
	}
	return storedForm{name, ints, stored}
}

func storedForms() []storedForm {
	at := func(sec, nsec int64) time.Time { return time.Unix(sec, nsec).UTC() }
	one, two := 1, ""
	return []storedForm{
		{"numbers", storedNumbers{-1, -2, -3, -4, -5, 1, 2, 3, 4, 5, 1.5, 2.5, true, time.Second}, "\x8e\xa1I\xff\xa2I8\xd0\xfe\xa3I16\xd1\xff\xfd\xa3I32\xd2\xff\xff\xff\xfc\xa3I64\xd3\xff\xff\xff\xff\xff\xff\xff\xfb\xa1U\x01\xa2U8\xcc\x02\xa3U16\xcd\x00\x03\xa3U32\xce\x00\x00\x00\x04\xa3U64\xcf\x00\x00\x00\x00\x00\x00\x00\x05\xa3F32\xca?\xc0\x00\x00\xa3F64\xcb@\x04\x00\x00\x00\x00\x00\x00\xa1B\xc3\xa1D\xd3\x00\x00\x00\x00;\x9a\xca\x00"},
		intsForm("small numbers", []int64{0, 127, 128, 255, 256, 65535, 65536, math.MaxUint32, math.MaxUint32 + 1, math.MaxInt64}, "\x9a\x00\x7f\xcc\x80\xcc\xff\xcd\x01\x00\xcd\xff\xff\xce\x00\x01\x00\x00\xce\xff\xff\xff\xff\xcf\x00\x00\x00\x01\x00\x00\x00\x00\xcf\x7f\xff\xff\xff\xff\xff\xff\xff"),
		intsForm("negative numbers", []int64{-1, -32, -33, -128, -129, -32768, -32769, math.MinInt32, math.MinInt32 - 1, math.MinInt64}, "\x9a\xff\xe0\xd0\xdf\xd0\x80\xd1\xff\x7f\xd1\x80\x00\xd2\xff\xff\x7f\xff\xd2\x80\x00\x00\x00\xd3\xff\xff\xff\xff\x7f\xff\xff\xff\xd3\x80\x00\x00\x00\x00\x00\x00\x00"),
		{"floats", []float64{0, math.Copysign(0, -1), math.Inf(1), math.MaxFloat64}, "\x94\xcb\x00\x00\x00\x00\x00\x00\x00\x00\xcb\x80\x00\x00\x00\x00\x00\x00\x00\xcb\x7f\xf0\x00\x00\x00\x00\x00\x00\xcb\x7f\xef\xff\xff\xff\xff\xff\xff"},
		{"names", storedNames{Plain: "a", Short: "b", Before: "c", JSON: "d"}, "\x84\xa5Plain\xa1a\xa1s\xa1b\xa3now\xa1c\xa4JSON\xa1d"},
		{"names, all", storedNames{Maybe: "e"}, "\x85\xa5Plain\xa0\xa1s\xa0\xa5Maybe\xa1e\xa3now\xa0\xa4JSON\xa0"},
		{"as an array", storedArray{A: 1, B: "x"}, "\x92\x01\xa1x"},
		{"embedded", storedOuter{storedBase{1}, &StoredMore{[]string{"m"}}, "n"}, "\x83\xa2ID\x01\xa4More\x91\xa1m\xa4Name\xa1n"},
		{"nodes", storedNode{1, &storedNode{2, nil}}, "\x82\xa1V\x01\xa4Next\x82\xa1V\x02\xa4Next\xc0"},
		{"interned", []storedInterned{{"word", "word", "word"}, {"word", "other", 1.5}}, "\x92\x83\xa1A\xa4word\xa1B\xd4\x80\x00\xa1C\xd4\x80\x00\x83\xa1A\xd4\x80\x00\xa1B\xa5other\xa1C\xcb?\xf8\x00\x00\x00\x00\x00\x00"},
		{"marshalers", storedMarshalers{netip.MustParseAddr("::1"), big.NewInt(77), &url.URL{Scheme: "http", Host: "a.b"}}, "\x83\xa4Addr\xc4\x10\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\xa3Sum\xc4\x0277\xa2At\xc4\x0ahttp://a.b"},
		{"no marshalers", storedMarshalers{}, "\x83\xa4Addr\xc4\x00\xa3Sum\xc0\xa2At\xc0"},
		{"two values in one", &storedPairs{storedPair{1, 2}, &storedPair{3, 4}, "z"}, "\x83\xa3One\x01\x02\xa3Two\x03\x04\xa4Last\xa1z"},
		{"own msgpack", []storedRaw{{"x"}, {""}}, "\x92\x91\xa1x\x91\xa0"},
		{"own text", map[storedText]storedText{"k": "v"}, "\x81\xc4\x03<k>\xc4\x03<v>"},
		{"extension", []*storedExt{{7}, nil}, "\x92\xd4\x09\x07\xc0"},

		{"pointers", []*int{&one, nil}, "\x92\x01\xc0"},
		{"pointer to a text", &two, "\xa0"},
		{"pointer to a time", &[]time.Time{at(5, 0)}[0], "\xd6\xff\x00\x00\x00\x05"},
		{"times", []time.Time{at(0, 0), at(math.MaxUint32, 0), at(1e9, 5), at(math.MaxUint32+1, 0), at(1<<34, 1), at(-1, 0), {}}, "\x97\xd6\xff\x00\x00\x00\x00\xd6\xff\xff\xff\xff\xff\xd7\xff\x00\x00\x00\x14;\x9a\xca\x00\xd7\xff\x00\x00\x00\x01\x00\x00\x00\x00\xc7\x0c\xff\x00\x00\x00\x01\x00\x00\x00\x04\x00\x00\x00\x00\xc7\x0c\xff\x00\x00\x00\x00\xff\xff\xff\xff\xff\xff\xff\xff\xc7\x0c\xff\x00\x00\x00\x00\xff\xff\xff\xf1\x88n\x09\x00"},
		{"bytes", [][]byte{{1, 2}, {}, nil}, "\x93\xc4\x02\x01\x02\xc4\x00\xc0"},
		{"array of bytes", [3]byte{1, 2, 3}, "\xc4\x03\x01\x02\x03"},
		{"array", [2]string{"a", "b"}, "\x92\xa1a\xa1b"},
		{"empty and nil", []map[string][]int{{"a": {}, "b": nil}, {}, nil}, "\x93\x82\xa1a\x90\xa1b\xc0\x80\xc0"},
		{"map of texts", map[string]string{"b": "2", "aa": "1", "c": "3"}, "\x83\xa2aa\xa11\xa1b\xa12\xa1c\xa13"},
		{"map of bools", map[string]bool{"b": true, "aa": false}, "\x82\xa2aa\xc2\xa1b\xc3"},
		{"map of numbers", map[int]float64{1: 0.5}, "\x81\x01\xcb?\xe0\x00\x00\x00\x00\x00\x00"},
		{"map of anything", map[string]any{"n": nil, "b": true, "f": 1.5, "f32": float32(1.5), "s": "x", "y": []byte{1}, "l": []any{"a", "b"}, "m": map[string]any{}}, "\x88\xa1b\xc3\xa1f\xcb?\xf8\x00\x00\x00\x00\x00\x00\xa3f32\xca?\xc0\x00\x00\xa1l\x92\xa1a\xa1b\xa1m\x80\xa1n\xc0\xa1s\xa1x\xa1y\xc4\x01\x01"},
		{"anything", []any{"a"}, "\x91\xa1a"},
		{"error", []error{errors.New("no"), nil}, "\x92\xa2no\xc0"},
		{"nothing", struct{}{}, "\x80"},
		{"lengths", []string{strings.Repeat("a", 31), strings.Repeat("b", 32)}, "\x92\xbfaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\xd9 bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"},
	}
}

func TestStoredForms(t *testing.T) {
	msgpack.RegisterExt(9, (*storedExt)(nil))
	defer msgpack.UnregisterExt(9)
	for _, f := range storedForms() {
		t.Run(f.name, func(t *testing.T) {
			b, err := Append(nil, f.value)
			require.NoError(t, err)
			require.Equal(t, fmt.Sprintf("%q", f.encoded), fmt.Sprintf("%q", b))

			got := reflect.New(reflect.TypeOf(f.value)).Elem()
			require.NoError(t, Decode([]byte(f.encoded), got))
			require.Equal(t, f.value, got.Interface())
		})
	}
}
