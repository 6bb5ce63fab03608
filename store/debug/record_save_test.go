package debug

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/tuple"
	"github.com/residedb/reside/internal/table/untyped"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

func TestSaveRejectsWhatDecodingWouldChange(t *testing.T) {
	type line struct{ SKU, Note string }
	type order struct {
		Lines  []line
		ByName map[string]line
		Coupon string `json:",omitempty" msgpack:",omitempty"`
		ID     [4]byte
		Pair   [2]int
	}
	const lines, byName, coupon = `"Lines":[{"SKU":"a","Note":"b"}],`, `"ByName":{"x":{"SKU":"a","Note":"b"}},`, `"Coupon":"c",`
	const arrays = `"ID":null,"Pair":null}`
	want := order{Lines: []line{{"a", "b"}}, ByName: map[string]line{"x": {"a", "b"}}, Coupon: "c"}

	for _, codec := range []types.Codec[order]{nil, types.JSON[order]{}} {
		ctx := t.Context()
		s := newStore(t, store.Options{})
		h := newHandler(t, s, manageTables)
		orders := must(table.OpenWith[int](ctx, s, "orders", table.Options[order]{Codec: codec}))
		require.NoError(t, orders.Set(ctx, 1, want))
		u := must(untyped.Open(ctx, s, handles.TableName{Name: "orders"}))
		old := must(u.Get(ctx, tuple.AppendInt(nil, 1)))[0]

		for text, cause := range map[string]string{
			`{"Lines":[{"SKU":"a"}],` + byName + coupon + arrays:          "lacks the field Lines[0].Note",
			`{` + lines + `"ByName":{"x":{"SKU":"a"}},` + coupon + arrays: "lacks the field ByName[].Note",
			`{` + lines + byName + arrays:                                 "lacks the field Coupon",
			`{` + lines + byName + coupon + `"ID":"abc","Pair":null}`:     "the field ID has the type bytes4",
			`{` + lines + byName + coupon + `"ID":null,"Pair":[1,2,3]}`:   "the field Pair has the type array2",
			`{` + lines + byName + coupon + `"ID":null,"Pair":[1]}`:       "the field Pair has the type array2",
		} {
			require.ErrorContains(t, save(ctx, u, h.typed(u), old, []byte(text)), cause, text)
		}
		require.NoError(t, save(ctx, u, h.typed(u), old, []byte(`{`+lines+byName+coupon+arrays)))
		require.Equal(t, []order{want}, must(orders.Values(ctx, orders.ByKey())))
	}
}
