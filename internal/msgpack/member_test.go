package msgpack

import (
	"reflect"
	"testing"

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
