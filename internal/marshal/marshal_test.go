package marshal

import (
	"math"
	"math/big"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/test/testenv"
)

func TestDecodeErrorShowsNoValue(t *testing.T) {
	type unexported struct{ _, _ int }
	for _, p := range []any{
		new(*time.Time), new(url.URL), new(big.Int), new([]int), new(map[string]string), new(unexported), new(error),
	} {
		err := Decode([]byte("hunter2\x00"), reflect.ValueOf(p).Elem())
		require.ErrorIs(t, err, ErrDecode, "%T", p)
		require.NotContains(t, err.Error(), "hunter2", "%T", p)
	}
}

// FuzzDecode decodes arbitrary bytes as many types, and checks that memory use is bounded by their length. A decoded
// value must either fail to encode or have a stable encoding.
func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xdc\x10\x00" + strings.Repeat("\xc0", 4096))) // a nil can decode to a large array
	f.Add([]byte("\xdd\xff\xff\xff\xff"))
	f.Add([]byte("\x81\xa4Next\xdf\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		limit := int64(40<<20 + 200*len(b)) // see package msgpack: large types can have short encodings
		for _, p := range []any{
			new([]storedPairs), new(storedNode), new(storedMarshalers), new(map[storedText]*storedOuter), new([][4096]int64),
		} {
			v := reflect.ValueOf(p).Elem()
			var err error
			require.Less(t, testenv.Allocated(func() { err = Decode(b, v) }), limit, "%T: %v", p, err)
			if err != nil {
				continue
			}
			want, err := Append(nil, v.Interface())
			if err != nil {
				continue
			}
			v.SetZero()
			require.NoError(t, Decode(want, v))
			have, err := Append(nil, v.Interface())
			require.NoError(t, err)
			require.Equal(t, want, have)
		}
	})
}

// TestExactMode checks the mode of types.Strict. It must reject a value or give it the default encoding, both as a
// value and as an entry.
func TestExactMode(t *testing.T) {
	type login struct {
		Password string `json:"-"`
	}
	type tagged struct {
		Kept    string `json:"-" msgpack:"kept"`
		Omitted string `json:"-" msgpack:"-"`
		cached  int    `msgpack:"-"`
	}
	type common struct {
		placed
		At    time.Time
		Big   *big.Int
		NaN   float64
		Bytes []byte
		Any   any
	}
	for name, c := range map[string]struct {
		value   any
		wantErr string
	}{
		"time":                    {time.Now(), ""},
		"msgpack tags":            {tagged{"a", "b", 1}, ""},
		"common types":            {common{placed{envelope{"north"}, 7}, time.Now(), big.NewInt(7), math.NaN(), nil, []any{int64(1), "a"}}, ""},
		"hidden from JSON":        {login{"secret"}, `the field Password has the tag json:"-"`},
		"int in an interface":     {common{Any: 1}, "Any: int in an interface would be decoded as int64"},
		"map key in an interface": {map[any]bool{1: true}, "int in an interface"},
	} {
		t.Run(name, func(t *testing.T) {
			want, err := Append(nil, c.value)
			require.NoError(t, err)
			have, valueErr := appendAny(nil, c.value, msgpack.Exact)
			v := valueOf(c.value)
			entryErr := LayoutOf(v.Type(), false).Encode(new(Entry), v, msgpack.Exact)
			if c.wantErr == "" {
				require.NoError(t, valueErr)
				require.NoError(t, entryErr)
				require.Equal(t, want, have)
				return
			}
			for _, err := range []error{valueErr, entryErr} {
				require.ErrorContains(t, err, c.wantErr)
				require.NotContains(t, err.Error(), "secret")
			}
		})
	}
}
