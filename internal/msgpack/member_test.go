package msgpack

import (
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A field that is now written must not make up for one that is now omitted.
func TestMemberWithAsManyOtherFields(t *testing.T) {
	type earlier struct{ Name, Note string }
	type later struct {
		Name string
		Note string  `msgpack:",omitempty"`
		ID   [4]byte `msgpack:",omitempty"` // an array is never empty
	}
	stored, err := AppendValue(nil, earlier{Name: "a"}, Member)
	require.NoError(t, err)
	want, err := AppendValue(nil, later{Name: "a"}, Member)
	require.NoError(t, err)

	_, err = MemberValue[later](stored)
	require.ErrorIs(t, err, errStranded)
	normal, err := Normalize(stored, reflect.TypeFor[later]())
	require.NoError(t, err)
	require.Equal(t, want, normal)
}

// checkMember checks that a member that is decoded from b has that encoding, and that the other checks agree.
func checkMember[T any](t *testing.T, b []byte) {
	typ := reflect.TypeFor[T]()
	v, err := MemberValue[T](b)
	require.Equal(t, err == nil, CheckMember(b, typ) == nil, "%x as %v", b, typ)
	if err != nil {
		require.False(t, IsRegular(b, typ), "%x as %v", b, typ)
		return
	}
	again, err := AppendValue(nil, v, Lookup)
	require.NoError(t, err)
	require.Equal(t, b, again, "%v", typ)
}

func FuzzMember(f *testing.F) {
	type flat struct {
		S string
		N int    `msgpack:",omitempty"`
		U uint   `msgpack:",omitempty"`
		O string `msgpack:",omitempty"`
		T time.Time
		F float64 `msgpack:",omitempty"`
	}
	type nested struct {
		P *flat
		L []int16 `msgpack:",omitempty"`
		A [2]bool
		B []byte
		M map[string]int
	}
	one := flat{"a", -300, 300, "b", time.Unix(1, 2), 0.5}
	for _, v := range []any{&flat{}, &one, &nested{}, &nested{&one, []int16{1}, [2]bool{true}, []byte{1}, map[string]int{"a": 1}}} {
		b, err := Append(nil, v, Store)
		require.NoError(f, err)
		f.Add(b)
	}

	// Other programs may choose longer forms.
	f.Add([]byte("\x82\xa1S\xd9\x01a\xa1T\xd6\xff\x00\x00\x00\x01"))
	f.Add([]byte("\xde\x00\x02\xa1S\xa1a\xa1T\xd6\xff\x00\x00\x00\x01"))
	f.Add([]byte("\x82\xa1S\xa1a\xa1T\xd7\xff\x00\x00\x00\x00\x00\x00\x00\x01"))

	// Maps whose keys are unsorted, repeated, and equal.
	f.Add([]byte("\x82\xa1b\xa0\xa1a\xa0"))
	f.Add([]byte("\x82\x02\xc2\x01\xc3"))
	f.Add([]byte("\x82\xa1a\xa0\xa1a\xa0"))
	f.Add([]byte("\x82\xcb\x00\x00\x00\x00\x00\x00\x00\x00\x01\xcb\x80\x00\x00\x00\x00\x00\x00\x00\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		checkMember[flat](t, b)
		checkMember[nested](t, b)
		checkMember[map[string]string](t, b)
		checkMember[map[float64]int](t, b)
		checkMember[map[time.Time]string](t, b)
		checkMember[map[int]bool](t, b)
	})
}
