package msgpack

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// requireRoundTrip encodes *v, decodes it, and fails the test unless the result is equal.
func requireRoundTrip(t *testing.T, v any) {
	t.Helper()
	b, err := Append(nil, v, Store)
	require.NoError(t, err)
	have := reflect.New(reflect.TypeOf(v).Elem())
	require.NoError(t, Decode(b, have.Interface()))
	require.Equal(t, v, have.Interface())
}

// TestChangedTypes decodes values into types other than the encoded one. Numbers convert if they fit, nil becomes
// the zero value, and conversions that would change the value fail.
func TestChangedTypes(t *testing.T) {
	type was[T any] struct{ V T }
	at := time.Unix(5, 6).UTC()
	three := 3
	for _, c := range []struct{ old, want any }{
		{&was[int]{127}, &was[int8]{127}},
		{&was[int]{128}, &was[int8]{}},
		{&was[int64]{-129}, &was[int8]{}},
		{&was[int]{-1}, &was[uint64]{}},
		{&was[int64]{1}, &was[uint8]{1}},
		{&was[uint64]{256}, &was[uint8]{}},
		{&was[uint64]{math.MaxUint64}, &was[int64]{}},
		{&was[uint64]{math.MaxInt64}, &was[int64]{math.MaxInt64}},
		{&was[int64]{1 << 53}, &was[float64]{1 << 53}},
		{&was[int64]{1<<53 + 1}, &was[float64]{}},
		{&was[int64]{-1<<53 - 1}, &was[float64]{}},
		{&was[int64]{math.MinInt64}, &was[float64]{math.MinInt64}},
		{&was[uint64]{math.MaxUint64}, &was[float64]{}},
		{&was[int]{1<<24 + 1}, &was[float32]{}},
		{&was[float32]{0.1}, &was[float64]{float64(float32(0.1))}},
		{&was[float64]{0.5}, &was[float32]{0.5}},
		{&was[float64]{0.1}, &was[float32]{0.1}},
		{&was[float64]{1e300}, &was[float32]{}},
		{&was[float64]{1}, &was[int]{1}},
		{&was[float32]{-3}, &was[int8]{-3}},
		{&was[float64]{-1}, &was[uint]{}},
		{&was[float64]{300}, &was[int8]{}},
		{&was[float64]{1.5}, &was[int]{}},
		{&was[float64]{1 << 63}, &was[int64]{}},
		{&was[float64]{math.NaN()}, &was[int]{}},
		{&was[float64]{math.Inf(1)}, &was[int]{}},
		{&was[string]{"a"}, &was[int]{}},
		{&was[string]{"a"}, &was[[]byte]{[]byte("a")}},
		{&was[int]{1}, &was[bool]{}},
		{&was[[]int]{[]int{1}}, &was[map[string]int]{}},
		{&was[[]int]{[]int{1, 2}}, &was[[3]int]{[3]int{1, 2}}},
		{&was[[]int]{[]int{1, 2}}, &was[[1]int]{}},
		{&was[[]byte]{[]byte{1, 2}}, &was[[1]byte]{}},
		{&was[*time.Time]{}, &was[time.Time]{}},
		{&was[*float64]{}, &was[float64]{}},
		{&was[*time.Time]{&at}, &was[time.Time]{at}},
		{&was[time.Time]{at}, &was[*time.Time]{&at}},
		{&was[time.Time]{at}, &was[int]{}},
		{&was[*big.Int]{}, &was[big.Int]{}},
		{&was[*int]{}, &was[int]{}},
		{&was[*int]{}, &was[string]{}},
		{&was[*int]{}, &was[[]string]{}},
		{&was[*int]{}, &was[Base]{}},
		{&was[int]{3}, &was[*int]{&three}},
		{&was[int]{2}, &was[grade]{2}},
		{&was[bool]{true}, &was[grade]{}},
		{&was[int]{2}, &was[big.Int]{}},
		{&was[struct{ To int }]{struct{ To int }{2}}, &was[span]{span{To: 2}}},
		{&was[was[int]]{was[int]{1}}, &was[span]{}},
		{&was[was[int]]{was[int]{1}}, &was[netip.Addr]{}},
		{&was[string]{"2001:db8::370:73"}, &was[netip.Addr]{netip.MustParseAddr("2001:db8::370:73")}},
		{&was[string]{"not an address 1"}, &was[netip.Addr]{}},
		{&was[string]{"1970-01-01T01:00:05.000000006+01:00"}, &was[time.Time]{at}},
		{&was[string]{"yesterday"}, &was[time.Time]{}},
		{&was[string]{"no"}, &was[error]{errors.New("no")}},
		{&was[string]{"no"}, &was[fmt.Stringer]{}},
		{&was[any]{5}, &was[any]{int64(5)}},
		{&was[any]{uint16(500)}, &was[any]{int64(500)}},
		{&was[any]{uint64(math.MaxUint64)}, &was[any]{uint64(math.MaxUint64)}},
		{&was[any]{at.In(time.FixedZone("", 3600))}, &was[any]{at}},
		{&was[any]{Base{ID: 1}}, &was[any]{map[string]any{"ID": int64(1), "Tags": nil}}},
		{&was[any]{map[int]string{1: "a"}}, &was[any]{map[any]any{int64(1): "a"}}},
		{&was[any]{map[any]any{"a": 1, 2: "b"}}, &was[any]{map[any]any{"a": int64(1), int64(2): "b"}}},
	} {
		t.Run(fmt.Sprintf("%+v %T", c.old, c.want), func(t *testing.T) {
			b, err := Append(nil, c.old, Store)
			require.NoError(t, err)
			have := reflect.New(reflect.TypeOf(c.want).Elem())
			err = Decode(b, have.Interface())
			if reflect.ValueOf(c.want).Elem().IsZero() && b[len(b)-1] != codeNil {
				require.Error(t, err)
				require.ErrorContains(t, err, "V: ")
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, have.Interface())
		})
	}
}

// A grade is a number that has gained text methods.
type grade int

func (g grade) MarshalText() ([]byte, error) { return []byte{'A' + byte(g)}, nil }
func (*grade) UnmarshalText([]byte) error    { return errors.New("the stored value is not text") }

// A span is a struct that has gained text methods.
type span struct{ From, To int }

func (span) MarshalText() ([]byte, error) { return nil, nil }
func (*span) UnmarshalText([]byte) error  { return errors.New("the stored value is not text") }

func TestAliasOverridesTheNameThatAnOlderWriterHasKept(t *testing.T) {
	type both struct{ Old, New int }
	type renamed struct {
		New int `msgpack:",alias:Old"`
	}
	for stored, want := range map[both]int{{Old: 9, New: 7}: 9, {Old: 0, New: 7}: 7} {
		b, err := Append(nil, &stored, Store)
		require.NoError(t, err)
		got, err := Value[renamed](b)
		require.NoError(t, err)
		require.Equal(t, want, got.New)
	}
}
