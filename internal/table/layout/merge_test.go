package layout_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types"
)

func TestEditOfJSONKeepsOtherBytes(t *testing.T) {
	type item struct {
		Count int
		Data  any
	}
	type order struct {
		Count  int
		Price  float64           `json:",omitempty"`
		Note   string            `json:",omitempty"`
		Meta   map[string]any    `json:",omitempty"`
		Items  []item            `json:",omitempty"`
		Labels map[string]string `json:",omitempty"`
		Gift   *item             `json:",omitempty"`
		Secret string            `json:"-"`
	}
	count := func(o *order) { o.Count++ }
	var codec types.JSON[order]
	recode := func(b []byte) ([]byte, error) {
		v, err := codec.Decode(b)
		require.NoError(t, err)
		return codec.Append(nil, v)
	}

	const large = "9007199254740993"
	for _, c := range []struct {
		stored string
		edit   func(*order)
		want   string
	}{
		{`{"Count":1,"Meta":{"z":` + large + `, "a":1.0}}`, count, `{"Count":2,"Meta":{"z":` + large + `, "a":1.0}}`},
		{`{"Count":1,"Price":1.10,"Note":"\u0026"}`, count, `{"Count":2,"Price":1.10,"Note":"\u0026"}`},
		{`{"Count":1,"Note":null,"Secret":"x","New":1}`, count, `{"Count":2,"Note":null,"New":1}`},
		{`{"Count":1,"Gift":null}`, count, `{"Count":2,"Gift":null}`},
		{`{"Note":"a"}`, func(o *order) { o.Note = "b" }, `{"Note":"b"}`},
		{`{"Count":1,"Price":1.10}`, func(o *order) { o.Price = 0 }, `{"Count":1}`},
		{
			`{"Meta":{"a":{"id":` + large + `,"n":1},"b":1}}`,
			func(o *order) {
				o.Meta["a"].(map[string]any)["n"] = 2
				delete(o.Meta, "b")
			},
			`{"Meta":{"a":{"id":` + large + `,"n":2}}}`,
		},
		{
			`{"Items":[{"Count":1,"Data":` + large + `}]}`,
			func(o *order) { o.Items[0].Count++ },
			`{"Items":[{"Count":2,"Data":` + large + `}]}`,
		},
		{
			`{"Items":[{"Count":1,"Data":` + large + `}]}`,
			func(o *order) { o.Items = []item{{Count: 2, Data: o.Items[0].Data}, {}} },
			`{"Items":[{"Count":2,"Data":` + large + `},{"Count":0,"Data":null}]}`,
		},
		{
			`{"Items":[{"Count":1},{"Count":2,"Data":` + large + `}]}`,
			func(o *order) { o.Items = o.Items[1:] },
			`{"Items":[{"Count":2,"Data":` + large + `}]}`,
		},

		// The last value of a name is not always the one that is decoded.
		{`{"Count":1,"Note":"a","note":null}`, count, `{"Count":2,"Note":"a"}`},
	} {
		v, err := codec.Decode([]byte(c.stored))
		require.NoError(t, err)
		c.edit(&v)
		changed, err := codec.Append(nil, v)
		require.NoError(t, err)
		require.Equal(t, c.want, string(jsonLayout[order]().KeepUnedited(changed, []byte(c.stored), recode)))
	}
}
