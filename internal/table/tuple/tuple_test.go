package tuple

import (
	"bytes"
	"encoding/hex"
	"math"
	"net/netip"
	"reflect"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
)

func codecOf[T any](t testing.TB) *Codec {
	c, err := For(reflect.TypeFor[T]())
	require.NoError(t, err)
	return c
}

func encoded[T any](t testing.TB, v T) []byte {
	b, err := codecOf[T](t).Append(nil, unsafe.Pointer(&v))
	require.NoError(t, err)
	return b
}

// requireOrder checks that the encodings of values ascend, that none is a prefix of another, and that they decode.
func requireOrder[T any](t *testing.T, values ...T) {
	t.Helper()
	for i, v := range values {
		b := encoded(t, v)
		for _, greater := range values[i+1:] {
			require.Negative(t, bytes.Compare(b, encoded(t, greater)), "%v must be before %v", v, greater)
			require.False(t, bytes.HasPrefix(encoded(t, greater), b), "%v must not be a prefix of %v", v, greater)
		}
		var got T
		require.True(t, codecOf[T](t).Decode(b, unsafe.Pointer(&got)), "%v", v)
		require.Equal(t, v, got)

		var shared T
		require.True(t, codecOf[T](t).DecodeShared(string(b), unsafe.Pointer(&shared)), "%v", v)
		require.Equal(t, v, shared)
		require.False(t, codecOf[T](t).DecodeShared(string(b[:len(b)-1]), unsafe.Pointer(&shared)), "%v", v)
	}
}

type (
	name    string
	instant time.Time
	pair    struct {
		owner name
		_     int
		N     int16
	}
	nested struct {
		pair
		OK bool
	}
)

func TestEncodingsHaveNaturalOrder(t *testing.T) {
	requireOrder(t, "", "\x00", "\x00\x00", "\x00\x01", "\x00\xff", "\x01", "\x01\x00", "\x02", "a", "a\x00", "a\x00b", "ab", "\xff")
	requireOrder(t, []byte{}, []byte{0}, []byte{1}, []byte{1, 0}, []byte{255})
	requireOrder(t, [2]byte{0, 0}, [2]byte{0, 255}, [2]byte{1, 0}, [2]byte{255, 255})
	requireOrder[int64](t, math.MinInt64, -1<<56-1, -1<<56, -65537, -257, -256, -2, -1, 0, 1, 2, 10, 100, 255, 256, math.MaxInt64)
	requireOrder[int8](t, -128, -1, 0, 127)
	requireOrder[uint8](t, 0, 127, 128, 255)
	requireOrder[uint32](t, 0, 1<<31, math.MaxUint32)
	requireOrder[uint64](t, 0, math.MaxInt64, 1<<63, math.MaxUint64)
	requireOrder(t, math.Inf(-1), -math.MaxFloat64, -1, -math.SmallestNonzeroFloat64, 0, math.SmallestNonzeroFloat64, 0.1, math.Inf(1))
	requireOrder[float32](t, -0.1, 0, 0.1, math.MaxFloat32)
	requireOrder(t, false, true)
	requireOrder(t, time.Time{}.Add(-1), time.Time{}, time.Time{}.Add(1), time.Unix(-1, 999999999).UTC(), time.Unix(0, 0).UTC(),
		time.Unix(0, 1).UTC(), time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC))
	requireOrder(t, instant{}, instant(time.Unix(5, 0).UTC()))
	requireOrder(t, pair{owner: "a", N: -1}, pair{owner: "a", N: 300}, pair{owner: "a\x00", N: -300}, pair{owner: "ab"})
	requireOrder(t, nested{pair{owner: "a"}, false}, nested{pair{owner: "a"}, true}, nested{pair{owner: "a", N: 1}, false})
}

func TestEqualValuesHaveOneEncoding(t *testing.T) {
	require.Equal(t, encoded(t, 0.0), encoded(t, math.Copysign(0, -1)))
	require.Equal(t, encoded(t, float32(0.5)), encoded(t, 0.5))
	require.Equal(t, encoded(t, uint8(200)), encoded(t, 200))
	require.Equal(t, encoded(t, []byte("a\x00")), encoded(t, "a\x00"))
	noon := time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	require.Equal(t, encoded(t, noon), encoded(t, noon.In(time.FixedZone("east", 3600))))
}

// TestStoredFormat has the permanent encodings. Never change them.
func TestStoredFormat(t *testing.T) {
	for want, got := range map[string][]byte{
		"61010101020200":     encoded(t, "a\x00\x01\x02"),
		"00ff":               encoded(t, [2]byte{0, 255}),
		"80":                 encoded(t, 0),
		"820100":             encoded(t, 256),
		"88ffffffffffffffff": encoded(t, uint64(math.MaxUint64)),
		"7f":                 encoded(t, -1),
		"7e00":               encoded(t, -256),
		"7dfeff":             encoded(t, -257),
		"bff0000000000000":   encoded(t, 1.0),
		"400fffffffffffff":   encoded(t, -1.0),
		"01":                 encoded(t, true),
		"810500000007":       encoded(t, time.Unix(5, 7)),
		"6100810201":         encoded(t, nested{pair{owner: "a", N: 2}, true}),
	} {
		require.Equal(t, want, hex.EncodeToString(got))
	}
	require.Equal(t, "string,int,bool", codecOf[nested](t).Shape())
	require.Equal(t, "time,float,[16]byte,string", codecOf[struct {
		A time.Time
		B float32
		C [16]byte
		D []byte
	}](t).Shape())
}

func TestValuesWithoutOrderAreRejected(t *testing.T) {
	for _, v := range []any{new(int), []int{}, [2]int{}, [0]byte{}, map[int]int{}, struct{}{}, 1i, uintptr(0), netip.Addr{}} {
		_, err := For(reflect.TypeOf(v))
		require.Error(t, err, "%T", v)
	}
	nan := math.NaN()
	_, err := codecOf[float64](t).Append(nil, unsafe.Pointer(&nan))
	require.Equal(t, ErrNaN, err)
}

func decodes[T any](t *testing.T, b []byte) bool {
	var v T
	return codecOf[T](t).Decode(b, unsafe.Pointer(&v))
}

func TestValuesThatDoNotFitAreNotDecoded(t *testing.T) {
	require.False(t, decodes[int8](t, encoded(t, 128)))
	require.False(t, decodes[int8](t, encoded(t, -129)))
	require.False(t, decodes[uint16](t, encoded(t, 65536)))
	require.False(t, decodes[uint64](t, encoded(t, -1)))
	require.False(t, decodes[int64](t, encoded(t, uint64(1<<63))))
	require.False(t, decodes[float32](t, encoded(t, 0.1)))
}

func TestPrefix(t *testing.T) {
	prefix := func(c *Codec, leading ...any) []byte {
		b, err := c.AppendPrefix(nil, leading, false)
		require.NoError(t, err)
		return b
	}
	require.Equal(t, []byte("ad"), prefix(codecOf[name](t), "ad"))
	require.Equal(t, []byte("\x01\x01"), prefix(codecOf[[]byte](t), []byte{0}))
	require.Empty(t, prefix(codecOf[string](t)))
	c := codecOf[nested](t)
	require.Equal(t, encoded(t, "ad"), prefix(c, name("ad")))
	require.Equal(t, encoded(t, pair{owner: "a", N: 2}), prefix(c, "a", uint8(2)))
	require.Equal(t, prefix(c, "a", 2), prefix(c, pair{owner: "a", N: 2}))

	for _, leading := range [][]any{{1}, {"a", "b"}, {"a", 1, true, true}, {nil}, {new(string)}} {
		_, err := c.AppendPrefix(nil, leading, false)
		require.Error(t, err, "%v", leading)
	}
}

// FuzzDecode checks that only the encodings of values are decoded.
func FuzzDecode(f *testing.F) {
	type all struct {
		S string
		B []byte
		I int32
		U uint64
		F float64
		O bool
		A [2]byte
		T time.Time
	}
	f.Add(encoded(f, all{}))
	f.Add(encoded(f, all{"a\x00", []byte{1}, -300, 1 << 63, -0.5, true, [2]byte{1, 2}, time.Unix(1e9, 5)}))
	f.Fuzz(func(t *testing.T, b []byte) {
		var v all
		if codecOf[all](t).Decode(b, unsafe.Pointer(&v)) {
			require.Equal(t, b, encoded(t, v))
		}
	})
}
