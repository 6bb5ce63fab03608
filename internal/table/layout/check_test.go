package layout_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/table/layout"
)

func checkerOf(layouts ...*layout.Layout) layout.Checker {
	var d *layout.Description
	for _, l := range layouts {
		d = d.Add(l, nil)
	}
	return d.Checker()
}

func TestCheckOmitted(t *testing.T) {
	type item struct {
		ID   int
		Note string `json:",omitempty"`
	}
	type order struct {
		Items []item
		ByKey map[string]item
		Main  *item
		Tree  *tree
		Any   any
	}
	const (
		a     = `{"ID":1,"Note":"a"}`
		b     = `{"ID":2}`
		c     = `{"ID":3,"Note":"c"}`
		items = `{"Items":[` + a + "," + b + "," + c + `]}`
	)
	checker := checkerOf(jsonLayout[order]())
	for _, x := range []struct{ old, changed, want string }{
		{items, `{"Items":[` + c + "," + b + "," + a + `]}`, ""},
		{items, `{"Items":[` + b + `]}`, ""},
		{items, `{"Items":[{"ID":4},` + a + "," + b + "," + c + `]}`, ""},
		{items, `{"Items":[{"ID":5},` + c + `]}`, ""}, // b is changed, and a is removed
		{items, `{"Items":[{"ID":1,"Note":null},` + b + "," + c + `]}`, ""},
		{items, `{"Items":null}`, ""},
		{`{"ByKey":{"x":` + a + `}}`, `{"ByKey":{"y":` + b + `}}`, ""},
		{`{"Any":{"x":1}}`, `{"Any":{}}`, ""},
		{`{"Main":null,"Gone":1}`, `{}`, ""},

		{items, `{}`, "Items"},
		{items, `{"Items":[{"ID":1}]}`, "Items[0].Note"}, // it would pass for a version of b
		{items, `{"Items":[{"ID":3},{"ID":2}]}`, "Items[0].Note"},
		{items, `{"Items":[` + a + "," + b + `,{"ID":3}]}`, "Items[2].Note"},
		{items, `{"Items":[{"Note":"x"}]}`, "Items[0].ID"},
		{items, `{"Items":[` + a + "," + b + `,{"ID":3},{"ID":4}]}`, "Items[2].Note"},
		{`{"ByKey":{"x":` + a + `}}`, `{"ByKey":{"x":` + b + `}}`, "ByKey[].Note"},
		{`{"Main":` + a + `}`, `{"Main":` + b + `}`, "Main.Note"},
		{`{"Tree":{"Children":[{"Name":"x"}]}}`, `{"Tree":{"Children":[{}]}}`, "Tree.Children[0].Name"},
	} {
		err := checker.CheckOmitted([]byte(x.old), []byte(x.changed))
		if x.want == "" {
			require.NoError(t, err, x.changed)
			continue
		}
		require.ErrorContains(t, err, "lacks the field "+x.want+";", x.changed)
	}
	require.ErrorContains(t, checkerOf(jsonLayout[money]()).CheckOmitted([]byte(`{"c":1}`), []byte(`{}`)), "field c")
}

// Each of these types occurs within the other.
type (
	team struct {
		Size   int
		Leader *person
	}
	person struct {
		Name  string
		Teams []team
		Boss  *person
		Tags  map[string]struct{}
	}
)

func TestCheckFollowsRecursiveTypes(t *testing.T) {
	checker := checkerOf(jsonLayout[team]())
	require.Empty(t, checker.Mismatches([]byte(`{"Leader":{"Teams":[{"Size":1,"Leader":{"Boss":{"Tags":{"a":{}}}}}]}}`)))
	for record, want := range map[string]string{
		`{"Leader":{"Teams":[{"Size":"1"}]}}`:          "Size",
		`{"Leader":{"Boss":{"Boss":{"Name":1}}}}`:      "Leader.Name" + layout.NumberInString,
		`{"Leader":{"Teams":[{"Leader":{"Nick":1}}]}}`: "Leader.Nick",
	} {
		require.Equal(t, []string{want}, tokens(checker.Mismatches([]byte(record))), record)
	}
}

func TestCheckOfKindsThatNeedMoreThanTheirName(t *testing.T) {
	type open struct {
		F    int
		Rest map[string]int `json:",embed"`
	}
	type quoted struct {
		F int `json:",string"`
	}
	number := jsonLayout[of[json.Number]]()
	for i, c := range []struct {
		checker  layout.Checker
		record   string
		accepted bool
	}{
		{checkerOf(number), `{"F":1.50}`, true},
		{checkerOf(number), `{"F":"1.50"}`, true},
		{checkerOf(number), `{"F":"free"}`, false},
		{checkerOf(number, jsonLayout[of[string]]()), `{"F":"free"}`, true},
		{checkerOf(jsonLayout[of[string]]()), `{"F":1.50}`, false},
		{checkerOf(jsonLayout[quoted]()), `{"F":"12"}`, true},
		{checkerOf(jsonLayout[quoted]()), `{"F":"abc"}`, false},
		{checkerOf(jsonLayout[of[any]]()), `{"F":[{"a":1e999}]}`, false},
		{checkerOf(defaultLayout[of[any]]()), "\x81\xa1F\x81\x90\x01", false}, // a list is no key
		{checkerOf(jsonLayout[open]()), `{"Other":1}`, true},
		{checkerOf(jsonLayout[open]()), `{"F":"1"}`, false},
	} {
		require.Equal(t, c.accepted, c.checker.Check(nil, []byte(c.record), nil) == nil, "case %d", i)
	}
}
