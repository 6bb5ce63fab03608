package msgpack

import (
	"bytes"
	"fmt"
	"math/big"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/residedb/reside/internal/test/testenv"
)

// everything has fields of all kinds.
type everything struct {
	Bool  bool
	Int   int8
	Uint  uint16
	Float float32
	Text  string
	Bytes []byte
	ID    [16]byte
	Time  time.Time
	Big   big.Int
	Any   any
	Err   error
	List  []everything
	Table map[string]everything
	Keys  map[any]any
	Next  *everything
	Two   two
	Raw   msgpack.RawMessage
	Words []interned
	*Base
}

type interned struct {
	Word string `msgpack:",intern"`
}

// targets returns pointers to the types into which hostile input is decoded.
func targets() []any {
	return []any{
		new(any), new([]any), new([]int), new([]string), new([]struct{}), new([]knot), new([]everything), new([][4096]int64), new([]*[4096]int64), new([][]any),
		new(map[string]any), new(map[string]int), new(map[any]any), new(map[int8][4096]int64), new(map[[2]any]struct{}), new([16]byte), new([]byte), new(string),
		new(everything), new(knot), new(*knot), new(pointerToItself), new(Base), new(time.Time), new(big.Int), new(two), new([]two), new(interned), new([]interned),
		new(msgpack.RawMessage), new([]msgpack.RawMessage), new(error), new(fmt.Stringer), new(hidden), new([]hidden), new(ring), new(event),
	}
}

// TestHostileBytes decodes input with oversized lengths or extreme nesting. It checks that allocation is
// proportional to the input length and that short invalid input fails.
func TestHostileBytes(t *testing.T) {
	testenv.Slow(t)
	const long = 1 << 17
	for name, b := range map[string]string{
		"list of 4G":              "\xdd\xff\xff\xff\xff",
		"map of 4G":               "\xdf\xff\xff\xff\xff",
		"text of 4 GB":            "\xdb\xff\xff\xff\xff",
		"bytes of 4 GB":           "\xc6\xff\xff\xff\xff",
		"extension of 4 GB":       "\xc9\xff\xff\xff\xff\xff",
		"list of 4G in any":       "\x81\xa3Any\xdd\xff\xff\xff\xff",
		"text of 4 GB within":     "\x81\xa4Text\xdb\xff\xff\xff\xff",
		"unknown field":           "\x81\xa1?\xdd\xff\xff\xff\xff",
		"lists, nested":           strings.Repeat("\x91", long),
		"maps, nested":            strings.Repeat("\x81\xa1k", long),
		"pointers, nested":        strings.Repeat("\x81\xa4Next", long),
		"lists that share":        strings.Repeat("\xdd\x00\x01\x00\x00", long/5),
		"maps that share":         strings.Repeat("\xdf\x00\x00\x80\x00\xa1k", long/7),
		"many empty lists":        "\xdd\x00\x02\x00\x00" + strings.Repeat("\x90", long),
		"many nils":               "\xdd\x00\x02\x00\x00" + strings.Repeat("\xc0", long),
		"many empty maps":         "\xdd\x00\x02\x00\x00" + strings.Repeat("\x80", long),
		"many keys":               "\xdf\x00\x01\x00\x00" + strings.Repeat("\x01\xc0", long/2),
		"map with a list key":     "\x81\x91\x01\x01",
		"time of 5 bytes":         "\xc7\x05\xff12345",
		"unknown extension":       "\xd4\x05a",
		"invalid interned string": "\xd4\x80\x00",
		"nothing":                 "",
	} {
		for _, p := range targets() {
			t.Run(fmt.Sprintf("%s as %T", name, p), func(t *testing.T) {
				err := decodeWithin(t, []byte(b), p)
				if len(b) < 10 && reflect.ValueOf(p).Elem().IsZero() {
					require.Error(t, err)
				}
			})
		}
	}
}

// decodeWithin calls Decode and fails the test if it allocates more than the budget for len(b) bytes.
func decodeWithin(t *testing.T, b []byte, p any) error {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := Decode(b, p)
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(2*freeMemory+3*perByte*len(b)), "%T: %v", p, err)
	return err
}

// FuzzDecode checks that arbitrary input yields a value or an error within the memory budget, and that the value
// round-trips.
func FuzzDecode(f *testing.F) {
	for i, v := range []any{everything{Text: "a", Any: []any{1, "b"}, Next: &everything{}, Base: &Base{ID: 1}}, []two{{1, 2}}, map[any]any{1: "a", "b": time.Unix(1, 2)}, 1.5} {
		if b, err := Append(nil, &v, Store); err == nil {
			f.Add(b, uint8(i))
		}
	}
	for i := range targets() {
		f.Add([]byte("\xdc\x10\x00"+strings.Repeat("\xc0", 4096)), uint8(i)) // a nil can decode to a large array
	}
	f.Fuzz(func(t *testing.T, b []byte, which uint8) {
		all := targets()
		p := all[int(which)%len(all)]
		if decodeWithin(t, bytes.Clone(b), p) != nil {
			return
		}
		again, err := Append(nil, p, Store)
		if err != nil {
			return // decodable, but not encodable
		}
		have := reflect.New(reflect.TypeOf(p).Elem())
		require.NoError(t, Decode(again, have.Interface()), "%T", p)
		twice, err := Append(nil, have.Interface(), Store)
		require.NoError(t, err, "%T", p)
		require.Equal(t, again, twice, "%T", p)
	})
}
