package layout_test

import (
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"net/netip"
	"reflect"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/table/layout"
	"github.com/residedb/reside/types"
)

func defaultLayout[T any]() *layout.Layout { return layout.For(reflect.TypeFor[T](), nil) }

func jsonLayout[T any]() *layout.Layout {
	return layout.For(reflect.TypeFor[T](), reflect.TypeFor[types.JSON[T]]())
}

func tokens(problems []layout.Problem) (list []string) {
	for _, p := range problems {
		list = append(list, p.Token)
	}
	return list
}

type (
	of[T any] struct{ F T }

	Base struct{ ID int }

	level int

	tree struct {
		Name     string
		Children []*tree
	}
)

func (l level) MarshalText() ([]byte, error) { return fmt.Append(nil, int(l)), nil }

func (l *level) UnmarshalText(b []byte) error {
	_, err := fmt.Sscan(string(b), (*int)(l))
	return err
}

// The descriptions are stored, and a changed fingerprint would keep a strict program from being rolled back.
func TestStoredDescription(t *testing.T) {
	type record struct {
		Base
		Name  string `msgpack:"the.name,alias:Title"`
		Tree  tree
		Hosts map[netip.Addr][4]byte
		At    *time.Time
		Extra any
	}
	l := defaultLayout[record]()
	key := []string{"User", "Document"}
	raw, err := json.Marshal((*layout.Description)(nil).Add(l, key).WithChecked(l.Fingerprint(key), key))
	require.NoError(t, err)
	require.JSONEq(t, `{"codecs":["msgpack"],"key":["User","Document"],"aliases":{"the%2Ename":"Title"},"checked":["b7d66c23"],
		"fields":{"":"struct","ID":"int64","the%2Ename":"string","At":"time","Extra":"any",
		"Tree":"struct","Tree.Name":"string","Tree.Children":"list","Tree.Children[]":"struct",
		"Hosts":"map","Hosts[key]":"binary:Addr","Hosts[]":"bytes4"}}`, string(raw))
}

func TestCompareFields(t *testing.T) {
	type positional struct {
		_msgpack struct{} `msgpack:",as_array"` //nolint:unused // it holds the tag
		A, B     int
	}
	type swapped struct {
		_msgpack struct{} `msgpack:",as_array"` //nolint:unused // it holds the tag
		B, A     int
	}
	type hidden struct {
		F int `json:"-"`
	}
	type stringed struct {
		F int `json:",string"`
	}
	type lowerCase struct {
		F int `json:"f"`
	}
	for i, c := range []struct {
		before, after *layout.Layout
		want          []string
	}{
		{defaultLayout[of[int32]](), defaultLayout[of[*int]](), nil},
		{defaultLayout[of[uint32]](), defaultLayout[of[int64]](), nil},
		{defaultLayout[of[int32]](), defaultLayout[of[float64]](), nil},
		{defaultLayout[of[int8]](), defaultLayout[of[level]](), nil},
		{defaultLayout[of[[4]byte]](), defaultLayout[of[string]](), nil},
		{defaultLayout[of[[2]int]](), defaultLayout[of[[]int]](), nil},
		{defaultLayout[of[Base]](), defaultLayout[of[any]](), nil},
		{defaultLayout[struct{ Base Base }](), defaultLayout[struct{ Base }](), nil},
		{defaultLayout[tree](), defaultLayout[*tree](), nil},
		{jsonLayout[of[int]](), jsonLayout[lowerCase](), nil},

		{defaultLayout[of[int64]](), defaultLayout[of[float64]](), []string{"F=float64"}},
		{defaultLayout[of[float64]](), defaultLayout[of[float32]](), []string{"F=float32"}},
		{defaultLayout[of[float32]](), defaultLayout[of[int64]](), []string{"F=int64"}},
		{defaultLayout[of[int8]](), defaultLayout[of[uint64]](), []string{"F=uint64"}},
		{defaultLayout[of[uint64]](), defaultLayout[of[int64]](), []string{"F=int64"}},
		{defaultLayout[of[level]](), defaultLayout[of[int]](), []string{"F=int64"}},
		{defaultLayout[of[string]](), defaultLayout[of[netip.Addr]](), []string{"F=binary:Addr"}},
		{defaultLayout[of[netip.Prefix]](), defaultLayout[of[netip.Addr]](), []string{"F=binary:Addr"}},
		{defaultLayout[of[Base]](), defaultLayout[of[[]Base]](), []string{"F=list"}},
		{defaultLayout[of[map[int]int]](), defaultLayout[of[map[string]bool]](), []string{"F[]=bool", "F[key]=string"}},
		{defaultLayout[of[[]Base]](), defaultLayout[of[[]of[int]]](), []string{"F[].ID"}},
		{defaultLayout[of[Base]](), defaultLayout[Base](), []string{"F"}},
		{defaultLayout[struct{ Base }](), defaultLayout[struct{ Base Base }](), []string{"ID"}},
		{defaultLayout[positional](), defaultLayout[swapped](), []string{"record=struct:B+A"}},
		{defaultLayout[int](), defaultLayout[bool](), []string{"record=bool"}},
		{jsonLayout[of[int]](), jsonLayout[hidden](), []string{"F"}},
		{jsonLayout[of[int]](), jsonLayout[stringed](), []string{"F=string"}},
		{jsonLayout[of[int]](), jsonLayout[of[level]](), []string{"F=text:level"}},
		{jsonLayout[of[string]](), jsonLayout[of[[]byte]](), []string{"F=bytes"}},
		{jsonLayout[money](), jsonLayout[legacy](), []string{"Currency"}},
	} {
		stored := (*layout.Description)(nil).Add(c.before, nil)
		require.Equal(t, c.want, tokens(c.after.CompareFields(stored, nil)), "case %d", i)
	}
}

type event struct {
	time.Time
	Name string
}

// Earlier releases have not stored such an event, but have described it by its inherited method.
func TestEarlierFormsAreRead(t *testing.T) {
	stored := &layout.Description{Codecs: []string{"msgpack"}, Fields: map[string]string{"": "struct", "F": "binary:event"}}
	require.Empty(t, defaultLayout[of[event]]().CompareFields(stored, nil))
	stored.Fields["F"] = "binary:UUID"
	require.Empty(t, defaultLayout[of[uuid.UUID]]().CompareFields(stored, nil))
	require.NotEmpty(t, defaultLayout[of[event]]().CompareFields(stored, nil))

	stored = &layout.Description{Codecs: []string{"binary"}, Fields: map[string]string{"": "binary", "Name": "string"}}
	require.Empty(t, defaultLayout[event]().CompareFields(stored, nil))
	_, differs := defaultLayout[event]().CompareCodec(stored)
	require.False(t, differs)
	_, differs = defaultLayout[Base]().CompareCodec(stored)
	require.True(t, differs)
}

// A money has its amount only in JSON.
type money struct {
	Currency string
	cents    int64
}

func (m money) MarshalJSON() ([]byte, error) { return json.Marshal(m.cents) }

// A legacy may read other names than it writes.
type legacy struct{ Name string }

func (*legacy) UnmarshalJSON([]byte) error { return nil }

func TestNamesThatAMethodMayReadAreNotUnknown(t *testing.T) {
	require.Empty(t, jsonLayout[legacy]().Unknown([]byte(`{"title":"a"}`)))
	require.Equal(t, []string{"G"}, jsonLayout[of[legacy]]().Unknown([]byte(`{"F":{"title":"a"},"G":1}`)))
}

func TestKeysOfAFormerMapAreNotReported(t *testing.T) {
	stored := (*layout.Description)(nil).Add(defaultLayout[of[map[string]int]](), nil)
	problems := defaultLayout[of[Base]]().CompareFields(stored, []string{"F.ada@example%2Ecom"})
	require.Equal(t, []string{"F=struct"}, tokens(problems))
}

func TestJSONFieldsAreThoseOfPackageJSON(t *testing.T) {
	type Deep struct{ Name, Depth, Tie string }
	type Left struct {
		Deep
		Tie, Tagged string
	}
	type right struct {
		Tie   string
		Other string `json:"Tagged"`
	}
	type record struct {
		Left
		right
		Base `json:"base"`
		Name string `json:",omitzero"`
		Skip string `json:"-"`
	}
	encoded, err := json.Marshal(record{Name: "set"})
	require.NoError(t, err)

	l := jsonLayout[record]()
	require.Empty(t, l.Unknown(encoded))
	omitted := []byte(`{"Deep":0,"Left":0,"right":0,"Other":0,"Tie":0}`)
	require.ElementsMatch(t, []string{"Deep", "Left", "right", "Other", "Tie"}, l.Unknown(omitted))
}

// A color is a number that is a string in JSON.
type color int

func (color) MarshalJSONTo(e *jsontext.Encoder) error { return e.WriteToken(jsontext.String("red")) }

// A shade has only the method that appends its text.
type shade int

func (shade) AppendText(b []byte) ([]byte, error) { return append(b, "dark"...), nil }

func TestJSONOfVersion2FitsItsDescription(t *testing.T) {
	type record struct {
		Inner Base `json:",embed"`
		Color color
		Shade shade
	}
	encoded, err := json.Marshal(record{})
	require.NoError(t, err)

	l := jsonLayout[record]()
	require.Empty(t, l.Unknown(encoded))
	require.NoError(t, (*layout.Description)(nil).Add(l, nil).Checker().Check(nil, encoded, nil))
}

func TestJSONFallbackHoldsUnknownFields(t *testing.T) {
	type open struct {
		F    int
		Rest map[string]int `json:",embed"`
	}
	type renamed struct {
		G    int
		Rest map[string]int `json:",embed"`
	}
	l := jsonLayout[open]()
	require.Empty(t, l.Unknown([]byte(`{"F":1,"other":2}`)))

	stored := (*layout.Description)(nil).Add(jsonLayout[of[int]](), nil)
	require.Empty(t, l.CompareFields(stored, nil))
	require.Equal(t, []string{"F"}, tokens(jsonLayout[renamed]().CompareFields(stored, nil)))
}

// Release e8c63f24 stores the name RawMessage if it is built with Go 1.26, and Value with Go 1.27.
func TestRawJSONHasTheSameDescriptionInEveryGo(t *testing.T) {
	type record struct {
		Raw    json.RawMessage
		Number json.Number
	}
	l := jsonLayout[record]()
	want := map[string]string{"": "struct", "Raw": "json:RawMessage", "Number": "string"}
	require.Equal(t, want, (*layout.Description)(nil).Add(l, nil).Fields)
	require.Empty(t, l.CompareFields(&layout.Description{Fields: map[string]string{"Raw": "json:Value"}}, nil))
}

func TestCheckRejectsBinaryForText(t *testing.T) {
	d := (*layout.Description)(nil).Add(defaultLayout[of[uuid.UUID]](), nil)
	id := uuid.Max()
	record := func(value string) []byte { return msgpack.AppendString([]byte("\x81\xa1F"), value) }
	require.NoError(t, d.Checker().Check(nil, record(id.String()), nil))
	require.ErrorContains(t, d.Checker().Check(nil, record(string(id[:])), nil), "text:UUID")
}

func TestDescriptionIsBounded(t *testing.T) {
	type four[T any] struct{ A, B, C, D T }
	l := defaultLayout[four[four[four[four[four[four[int]]]]]]]()
	var d *layout.Description
	for i := range 100 {
		d = d.Add(l, nil).WithChecked(fmt.Sprint(i), nil)
	}
	require.Len(t, d.Fields, 256)
	require.Len(t, d.Checked, 32)
	require.True(t, d.HasChecked("99"))
}

// FuzzRecord checks that a record with other fields stays valid, and keeps its value.
func FuzzRecord(f *testing.F) {
	type record struct {
		Name  string `msgpack:",alias:Title"`
		Tree  *tree
		Trees map[string]tree
	}
	sample := map[string]any{
		"Title": "a", "Other": []any{1.5, "]"},
		"Tree":  map[string]any{"Children": []any{map[string]any{"Age": 1}, nil}},
		"Trees": map[string]any{`"`: map[string]any{"Name": `\`, "é": true}},
	}
	packed, err := msgpack.AppendValue(nil, sample, msgpack.Store)
	require.NoError(f, err)
	f.Add(packed)
	indented, err := json.MarshalIndent(sample, " ", "\t")
	require.NoError(f, err)
	f.Add(indented)

	codecs := map[*layout.Layout]types.Codec[record]{
		defaultLayout[record](): types.Strict[record]{}, jsonLayout[record](): types.JSON[record]{},
	}
	f.Fuzz(func(t *testing.T, stored []byte) {
		for l, codec := range codecs {
			unknown := l.Unknown(stored)
			checker := (*layout.Description)(nil).Add(l, nil).Checker()
			mismatches := checker.Mismatches(stored)
			for _, other := range [][]byte{packed, indented} {
				_ = checker.CheckOmitted(stored, other)
				_ = checker.CheckOmitted(other, stored)
			}
			value, err := codec.Decode(stored)
			if err != nil {
				require.NotEmpty(t, mismatches, "the check must reject a record that cannot be decoded: %v", err)
				continue
			}
			encoded, err := codec.Append(nil, value)
			require.NoError(t, err)
			merged := l.KeepUnedited(encoded, stored, func(b []byte) ([]byte, error) {
				v, _ := codec.Decode(b)
				return codec.Append(nil, v)
			})
			got, err := codec.Decode(merged)
			require.NoError(t, err)
			require.Equal(t, value, got)
			if string(stored) == string(packed) || string(stored) == string(indented) {
				require.Subset(t, unknown, []string{"Other", "Tree.Children[].Age", "Trees[].é"})
				require.ElementsMatch(t, unknown, l.Unknown(merged))
			}
		}
	})
}
