package msgpack

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// wide has too many fields for a fixmap, and narrow does not.
type (
	wide struct {
		A    bool
		B    int8
		C    int16
		D    int32
		E    int64
		F    int
		G    uint8
		H    uint16
		I    uint32
		J    uint64
		K    uint
		M    float64
		N, S string
		O    time.Time
		Near
	}
	narrow struct {
		Name  string `msgpack:"n"`
		Note  string `msgpack:",omitempty"`
		Count int
	}
)

// checkFlat checks that if the fast path decodes b, Value has the same result. It reports whether it has decoded b.
func checkFlat[T any](t *testing.T, b []byte) bool {
	var got T
	flat := FlatFor(reflect.TypeFor[T]())
	if !flat.Accepts(b) || !flat.Decode(string(b), unsafe.Pointer(&got)) {
		return false
	}
	want, err := Value[T](b)
	require.NoError(t, err, "%x", b)

	// The encodings are compared because a NaN does not equal itself.
	wantBytes, err := AppendValue(nil, want, Store)
	require.NoError(t, err)
	gotBytes, err := AppendValue(nil, got, Store)
	require.NoError(t, err)
	require.Equal(t, wantBytes, gotBytes, "%x", b)
	return true
}

func testFlat[T any](t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	decoded := 0
	for range 300 {
		var v T
		fill(r, reflect.ValueOf(&v).Elem())
		b, err := AppendValue(nil, v, Store)
		require.NoError(t, err)
		if !checkFlat[T](t, b) {
			continue
		}
		decoded++
		checkFlat[T](t, append(slices.Clip(b), 0))
		for i := range b {
			checkFlat[T](t, b[:i:i])
			b[i]++
			checkFlat[T](t, b)
			b[i]--
		}
	}
	require.Greater(t, decoded, 5, "expected the fast path to apply")
}

func TestFlatAgreesWithValue(t *testing.T) {
	testFlat[wide](t)
	testFlat[narrow](t)
}

func FuzzFlat(f *testing.F) {
	for _, v := range []any{&wide{N: "text", O: time.Unix(1, 2)}, &narrow{"a", "b", 300}} {
		b, err := Append(nil, v, Store)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		checkFlat[wide](t, b)
		checkFlat[narrow](t, b)
	})
}

func TestFlatRejectsOtherTypes(t *testing.T) {
	for _, v := range []any{scalars{}, struct{ List []int }{}, struct{ Inner narrow }{}, retainer{}, time.Time{}, ""} {
		require.Zero(t, FlatFor(reflect.TypeOf(v)), "%T", v)
	}
}
