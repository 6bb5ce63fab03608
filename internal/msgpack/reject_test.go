package msgpack

import (
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
)

var errSecret = errors.New("hunter2 is no price")

type (
	hidden struct{ x, y int }
	knot   struct {
		Text string
		Next *knot
		Any  any
	}
	pointerToItself *pointerToItself
	ring            struct {
		*ring
		N int
	}
	event struct {
		time.Time
		Name string
	}
	eventWithMethods struct {
		time.Time
		Name string
	}
	failing   struct{ N int }
	panicking struct{ N int }
	garbled   struct{ b []byte }
	two       struct{ a, b int }
	onlyText  int
	locked    struct {
		Mu sync.Mutex
		N  int
	}
	sparse struct {
		N    int
		Rest [4096]byte `msgpack:"-"`
	}
	sameName struct {
		A int `msgpack:"x"`
		B int `msgpack:"x"`
	}
)

func (e eventWithMethods) MarshalText() ([]byte, error) {
	return []byte(e.Format(time.RFC3339) + e.Name), nil
}

func (e *eventWithMethods) UnmarshalText(b []byte) (err error) {
	e.Name = string(b[20:])
	e.Time, err = time.Parse(time.RFC3339, string(b[:20]))
	return err
}

func (e eventWithMethods) MarshalBinary() ([]byte, error)  { return e.MarshalText() }
func (e *eventWithMethods) UnmarshalBinary(b []byte) error { return e.UnmarshalText(b) }
func (failing) MarshalText() ([]byte, error)               { return nil, errSecret }
func (*failing) UnmarshalText([]byte) error                { return errSecret }
func (panicking) MarshalText() ([]byte, error)             { panic(errSecret) }
func (*panicking) UnmarshalText([]byte) error              { panic("hunter2") }
func (g *garbled) EncodeMsgpack(e *msgpack.Encoder) error {
	_, err := e.Writer().Write(g.b)
	return err
}
func (g *garbled) DecodeMsgpack(d *msgpack.Decoder) error { _, err := d.DecodeInterface(); return err }
func (p *two) EncodeMsgpack(e *msgpack.Encoder) error     { return e.EncodeMulti(p.a, p.b) }
func (p *two) DecodeMsgpack(d *msgpack.Decoder) error     { return d.DecodeMulti(&p.a, &p.b) }
func (l onlyText) MarshalText() ([]byte, error)           { return []byte("level"), nil }

// TestAppendRejectsLossyValues covers values that would not round-trip.
func TestAppendRejectsLossyValues(t *testing.T) {
	tied := &knot{}
	tied.Next = tied
	inAny := &knot{}
	inAny.Any = []any{map[string]any{"k": inAny}}
	var self any
	self = &self
	list := make([]any, 1)
	list[0] = list
	var p pointerToItself
	p = &p
	var long *knot
	for range maxDepth {
		long = &knot{Next: long}
	}
	var none *int
	for name, c := range map[string]struct {
		v   any
		why string
	}{
		"no exported field":             {&hidden{1, 2}, "the field x would be lost"},
		"no exported field, though 0":   {&hidden{}, "the field x would be lost"},
		"no exported field in a list":   {&[]hidden{{}, {1, 2}}, "the field x would be lost"},
		"no exported field in any":      {&[]any{hidden{1, 2}}, "the field x would be lost"},
		"contains itself":               {tied, "contains itself"},
		"contains itself in any":        {inAny, "contains itself"},
		"pointer to itself in any":      {&self, "contains itself"},
		"list in itself":                {&list, "contains itself"},
		"type that is its own pointer":  {&p, "contains itself"},
		"deep":                          {&long, "nested too deep"},
		"channel":                       {&struct{ C chan int }{}, "the field C has the type chan int"},
		"function":                      {&struct{ F func() }{}, "the field F has the type func()"},
		"interface with methods":        {&struct{ S fmt.Stringer }{time.Second}, "interface with methods"},
		"much memory, few bytes":        {&[][]sparse{make([]sparse, 5000)}, "too much memory"},
		"pointer to nil":                {&[]**int{&none}, "points to nil"},
		"two fields of one name":        {&sameName{1, 2}, "encoded name x"},
		"two keys that will be one":     {&map[any]int{1: 1, int8(1): 2}, "two keys"},
		"two keys of the same instant":  {&map[time.Time]int{time.Unix(1, 0).UTC(): 1, time.Unix(1, 0).In(time.FixedZone("", 60)): 2}, "two keys"},
		"key that will be a map":        {&map[any]int{knot{}: 1}, "has a key"},
		"key that will be a map in any": {&[]any{map[knot]int{{}: 1}}, "has a key"},
		"method with an error":          {&failing{1}, "marshaling method of msgpack.failing"},
		"method that panics":            {&panicking{1}, "panicked"},
		"method that writes nothing":    {&[]garbled{{nil}}, "produced invalid MessagePack"},
		"method that writes half":       {&garbled{[]byte("\xa5ab")}, "produced invalid MessagePack"},
		"two values in any":             {&[]any{&two{1, 2}}, "several values"},
	} {
		t.Run(name, func(t *testing.T) {
			b, err := Append([]byte("before"), c.v, Store)
			require.ErrorContains(t, err, c.why)
			require.NotContains(t, err.Error(), "hunter2")
			require.Less(t, len(err.Error()), 300)
			require.Contains(t, []string{"", "before"}, string(b))
		})
	}
}

// TestEncodeStopsAtLimit encodes small values whose encoding is exponentially large, because each level refers to
// the next twice.
func TestEncodeStopsAtLimit(t *testing.T) {
	var doubled any
	for range 60 {
		doubled = []any{doubled, doubled}
	}
	type pair struct{ A, B *pair }
	twice := &pair{}
	for range 60 {
		twice = &pair{twice, twice}
	}
	for _, v := range []any{&doubled, &twice} {
		k, p := getState(v)
		k.writer.limit = 1 << 16
		require.ErrorIs(t, k.rootFor(p.Type()).coder.encode(&k.writer, p), ErrTooLong)
		require.Less(t, len(k.writer.buf), 1<<17)
	}
}

// TestUnusualValuesRoundTrip covers values that resemble the rejected ones but do round-trip.
func TestUnusualValuesRoundTrip(t *testing.T) {
	at := time.Unix(1, 0).UTC()
	for _, v := range []any{
		&struct{}{}, &[]struct{}{{}, {}}, &map[string]struct{}{"a": {}},
		&ring{&ring{nil, 1}, 2},
		&eventWithMethods{at, "x"},
		&event{at, "x"},
		&struct{ L onlyText }{1},
		&struct{ S fmt.Stringer }{},
		&[]two{{1, 2}, {3, 4}},
		&struct{ P pointerToItself }{},
		&struct {
			Base
			ID string
		}{Base{ID: 5}, "outer"},
		&struct {
			*Base
			N int
		}{nil, 1},
		&struct {
			*Base
			N int
		}{&Base{}, 1},
		&struct{ level }{3},
		&map[any]any{1.5: "a", "b": nil, nil: true},
		&url.URL{Scheme: "http", Host: "a.b"}, big.NewInt(77), // their methods have pointer receivers
		&struct {
			At  url.URL
			Sum big.Int
		}{url.URL{Path: "/a"}, *big.NewInt(-5)},
	} {
		t.Run(fmt.Sprintf("%T", v), func(t *testing.T) { requireRoundTrip(t, v) })
	}
	var l locked
	l.Mu.Lock()
	l.N = 5
	b, err := Append(nil, &l, Store)
	require.NoError(t, err)
	l = locked{}
	require.NoError(t, Decode(b, &l))
	require.Equal(t, 5, l.N)
	require.True(t, l.Mu.TryLock(), "the mutex of a decoded value must be unlocked")
}

// TestErrorsWrapButHideCauses checks that errors from marshaling methods are reachable with errors.Is but do not
// appear in the message.
func TestErrorsWrapButHideCauses(t *testing.T) {
	_, err := Append(nil, &failing{1}, Store)
	require.ErrorIs(t, err, errSecret)
	_, err = Append(nil, &[]panicking{{1}}, Store)
	require.ErrorIs(t, err, errSecret)
	err = Decode([]byte("\xa1x"), &failing{})
	require.ErrorIs(t, err, errSecret)
	require.NotContains(t, err.Error(), "hunter2")
	err = Decode([]byte("\xa1x"), &panicking{})
	require.ErrorContains(t, err, "panicked")
	require.NotContains(t, err.Error(), "hunter2")
	require.Equal(t, 1, strings.Count(err.Error(), "method"))
}
