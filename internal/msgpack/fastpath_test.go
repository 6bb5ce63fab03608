package msgpack

import (
	"bytes"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
)

// scalars has a field of every type with a decoding fast path, including fields of embedded structs.
type scalars struct {
	A bool
	B int8
	C int16
	D int32
	E int64
	F int
	G uint8
	H uint16
	I uint32
	J uint64
	K uint
	L float32
	M float64
	N string
	O time.Time
	Near
	*Far
}

type (
	// Near is embedded by value.
	Near struct{ P, Q int16 }
	// Far is embedded by pointer.
	Far struct{ R int }
)

// decodeWithoutFastPath decodes b using only the general coders.
func decodeWithoutFastPath(b []byte) (v scalars, err error) {
	k := statePool.New().(*state)
	c := k.rootFor(reflect.TypeFor[scalars]()).coder.(*record)
	for i := range c.fastFields {
		c.fastFields[i].kind = reflect.Invalid
	}
	err = k.reader.read(b, c, reflect.ValueOf(&v).Elem())
	return v, err
}

// canonical returns an encoding of v that is the same for equal values, treating float32 NaNs as equal.
func (v scalars) canonical(t *testing.T) []byte {
	if math.IsNaN(float64(v.L)) {
		v.L = float32(math.NaN())
	}
	b, err := Append(nil, &v, Store)
	require.NoError(t, err)
	return b
}

// checkFastPath checks that the fast path and the general coders agree on b, and that the msgpack library agrees on
// the re-encoded value.
func checkFastPath(t *testing.T, b []byte) {
	have, err := Value[scalars](b)
	want, wanted := decodeWithoutFastPath(b)
	require.Equal(t, wanted, err, "%x", b)
	if err != nil {
		return
	}
	again := have.canonical(t)
	input := bytes.Clone(b)
	shared, err := RecordValue[scalars](input, nil, nil, nil)
	require.NoError(t, err)
	clear(input) // the result must not alias it
	require.Equal(t, again, shared.canonical(t), "%x", b)
	require.Equal(t, want.canonical(t), again, "%x", b)
	var theirs scalars
	require.NoError(t, msgpack.Unmarshal(again, &theirs))
	have, err = Value[scalars](again)
	require.NoError(t, err)
	require.Equal(t, theirs.canonical(t), have.canonical(t), "%x", again)
}

// someScalars returns n random scalars values, encoded by the msgpack library.
func someScalars(t testing.TB, n int) (all [][]byte) {
	r := rand.New(rand.NewPCG(1, 2))
	for range n {
		var v scalars
		fill(r, reflect.ValueOf(&v).Elem())
		b, err := msgpack.Marshal(&v)
		require.NoError(t, err)
		all = append(all, b)
	}
	return all
}

func FuzzShortcuts(f *testing.F) {
	for _, b := range someScalars(f, 200) {
		f.Add(b)
	}
	f.Fuzz(checkFastPath)
}

func TestFastPathOnCorruptInput(t *testing.T) {
	for _, b := range someScalars(t, 10) {
		for i := range b {
			checkFastPath(t, b[:i:i])
			b[i]++
			checkFastPath(t, b)
			b[i]--
		}
	}
}

// retainer retains the slice and the receiver passed to UnmarshalBinary.
type retainer struct {
	b    []byte
	self *retainer
}

func (k *retainer) MarshalBinary() ([]byte, error) { return k.b, nil }
func (k *retainer) UnmarshalBinary(b []byte) error { k.b, k.self = b, k; return nil }

func TestValuesShareNothing(t *testing.T) {
	type holder struct {
		K retainer
		N int
	}
	b := []byte("\x82\xa1K\xa3one\xa1N\x07")
	first, err := Value[holder](b)
	require.NoError(t, err)
	clear(b)
	_, err = Value[holder]([]byte("\x82\xa1N\x08\xa1?"))
	require.Error(t, err)
	empty, err := Value[holder]([]byte("\x80"))
	require.NoError(t, err)
	require.Zero(t, empty)
	require.Equal(t, "one", string(first.K.b))
	require.Equal(t, "one", string(first.K.self.b))
}

// TestFalseLengthsDoNotAllocate checks that a false length costs little more than the error, even if the input has
// as many bytes as the length claims.
func TestFalseLengthsDoNotAllocate(t *testing.T) {
	filler := "\xda\x20\x00" + strings.Repeat("x", 0x2000)
	for _, lie := range []string{"\xdd\xff\xff\xff\xff", "\xdb\xff\xff\xff\xff", "\xdc\x10\x00" + filler, "\xde\x10\x00" + filler, "\xda\x30\x00" + filler} {
		for _, p := range []any{new([]scalars), new([]string), new([]int64), new(any), new(map[string]string), new(map[string]scalars), new(string), new([]byte)} {
			k, v, b := statePool.New().(*state), reflect.ValueOf(p).Elem(), []byte(lie)
			least := uint64(math.MaxUint64)
			for range 5 {
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				err := k.reader.read(b, k.rootFor(v.Type()).coder, v)
				runtime.ReadMemStats(&after)
				require.Error(t, err)
				k.reader.reset()
				least = min(least, after.TotalAlloc-before.TotalAlloc)
			}
			require.Less(t, least, uint64(1024), "%.5x as %T", lie, p)
		}
	}
}

func TestFastPathEncodesLikeCoders(t *testing.T) {
	k := statePool.New().(*state)
	general := k.rootFor(reflect.TypeFor[scalars]()).coder.(*record)
	for i := range general.fastFields {
		general.fastFields[i].isPlain = false
	}
	general.isFlat = false
	for _, b := range someScalars(t, 200) {
		v, err := Value[scalars](b)
		require.NoError(t, err)
		want, err := k.writer.append(nil, &root{coder: general, typ: general.Type}, reflect.ValueOf(&v).Elem(), Store)
		require.NoError(t, err)
		got, err := AppendValue(nil, v, Store)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

// registrant retains its receiver when it is marshaled.
type registrant struct {
	id       int
	registry *[]*registrant
}

func (r *registrant) UnmarshalBinary([]byte) error { return nil }
func (r *registrant) MarshalBinary() ([]byte, error) {
	*r.registry = append(*r.registry, r)
	return []byte{1}, nil
}

func TestAppendValueDoesNotReuseRetainedReceiver(t *testing.T) {
	var registry []*registrant
	for id := range 3 {
		_, err := AppendValue(nil, registrant{id, &registry}, Store)
		require.NoError(t, err)
	}
	require.Len(t, registry, 3)
	for id, r := range registry {
		require.Equal(t, id, r.id)
	}
}

// A constant has a marshal method that does not see the address of its receiver.
type constant int

func (constant) MarshalBinary() ([]byte, error) { return []byte{1}, nil }
func (*constant) UnmarshalBinary([]byte) error  { return nil }

func TestAppendValueReusesVariableAfterValueReceiver(t *testing.T) {
	k := newState()
	v := struct{ C constant }{}
	_, err := k.writer.append(nil, k.rootFor(reflect.TypeOf(v)), reflect.ValueOf(&v).Elem(), Store)
	require.NoError(t, err)
	require.False(t, k.writer.shared)
}
