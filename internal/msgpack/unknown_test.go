package msgpack

import (
	"reflect"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeepUnknownFields(t *testing.T) {
	type narrow struct{ Name string }
	encode := func(v any) []byte {
		b, err := AppendValue(nil, v)
		require.NoError(t, err)
		return b
	}

	// With more than 15 entries, the map needs a longer header.
	stored := map[string]any{"Name": "old", "Nested": map[string]any{"List": []any{"a"}}}
	for i := range 20 {
		stored[strconv.Itoa(i)] = "x"
	}
	merged, err := KeepUnknownFields(encode(narrow{"new"}), encode(stored), reflect.TypeFor[narrow]())
	require.NoError(t, err)
	got, err := Value[map[string]any](merged)
	require.NoError(t, err)
	old := encode(stored)
	stored["Name"] = "new"
	require.Equal(t, stored, got)

	for name, c := range map[string]struct {
		encoded, old []byte
		typ          reflect.Type
	}{
		"a map":            {encode(map[string]any{}), old, reflect.TypeFor[map[string]any]()},
		"a string":         {[]byte("text"), []byte("\x81"), reflect.TypeFor[string]()},
		"a nil pointer":    {encode(nil), old, reflect.TypeFor[*narrow]()},
		"a stored array":   {encode(narrow{}), encode([]string{"old"}), reflect.TypeFor[narrow]()},
		"no unknown field": {encode(narrow{"new"}), encode(narrow{"old"}), reflect.TypeFor[narrow]()},
	} {
		merged, err := KeepUnknownFields(c.encoded, c.old, c.typ)
		require.NoError(t, err, name)
		require.Equal(t, c.encoded, merged, name)
	}
}
