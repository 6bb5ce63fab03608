package cluster

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/sharding"
)

// TestStatusHasEveryField guards the conversion of Status, in which the compiler would not notice an omission.
func TestStatusHasEveryField(t *testing.T) {
	var full sharding.Status
	setAll(reflect.ValueOf(&full).Elem())
	for _, s := range []sharding.Status{full, {}, {Nodes: []sharding.NodeStatus{}, Shards: []sharding.ShardStatus{{}}}} {
		want, err := json.Marshal(s)
		require.NoError(t, err)
		got, err := json.Marshal(newStatus(s))
		require.NoError(t, err)
		require.Equal(t, string(want), string(got))
	}
}

// setAll gives v and all its parts a value other than zero.
func setAll(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for _, field := range v.Fields() {
			setAll(field)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setAll(v.Index(0))
	case reflect.Interface: // Stopped, which Node.Err returns instead
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("x")
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}
