package marshal

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net/url"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/msgpack"
)

func encodeDocument(v any) (string, error) {
	text, err := EncodeDocument(valueOf(v).Addr().Interface())
	return string(text), err
}

func (o optionalTime) MarshalJSON() ([]byte, error) {
	if !o.valid {
		return []byte("null"), nil
	}
	return o.Time.MarshalJSON()
}

func (o *optionalTime) UnmarshalJSON(b []byte) error {
	o.valid = string(b) != "null"
	return o.Time.UnmarshalJSON(b)
}

func TestDocumentRejectsWhatItWouldDrop(t *testing.T) {
	type Named struct{ ID, Name string }
	hundredEther, _ := new(big.Int).SetString("100000000000000000000", 10)
	for _, c := range []struct {
		v    any
		want string
	}{
		{purse{}, `the field cents would be lost because it is unexported; if you cannot change the type`},
		{struct {
			Last event `reside:"exported"`
		}{}, `declare the embedded field with a name, or omit such a field with the tag json:"-"`},
		{withOld[status]{}, "could not read its own JSON: JSON value at offset 22 cannot be decoded as marshal.status"},
		{withOld[fmt.Stringer]{1, time.Second}, "could not read its own JSON"},
		{map[string]big.Int{"a": *big.NewInt(5)}, "could not read its own JSON"},
		{map[string]any{"a": *big.NewInt(5)}, "store a pointer"},
		{struct{ Home *url.URL }{}, `url.Userinfo, which has no exported fields; if you cannot change the type`},
		{map[string][]*token{}, `reside:"exported"`},
		{event{}, "the field Name would be lost because its struct inherits"},
		{struct{ Last *event }{}, "the field Last.Name "},
		{struct {
			Named
			ID int
		}{}, "the field Named.ID would be lost because another field has its name"},
		{struct {
			Gold int `json:"gold,alias:coins"` //nolint:staticcheck // the option is invalid on purpose
		}{}, "the field gold has an alias"},
		{struct{ Done func() }{}, "the field Done "},
		{withOld[any]{1, map[string]any{"a": []any{&purse{}}}}, "Old: the field cents "},
		{withOld[error]{1, errors.New("secret")}, "Old: the field s "},
		{withOld[string]{1, "secret\xff"}, "not valid UTF-8"},
		{withOld[*big.Int]{1, hundredEther}, "Old: a document would round"},
		{withOld[json.Number]{1, "1.234567890123456789"}, "Old: a document would round"},
		{withOld[json.Number]{1, "0.10000000000000001"}, "Old: a document would round"},
		{map[string]any{"n": json.Number("18446744073709551617")}, "would round"},
		{json.RawMessage(`{"n":[1.234567890123456789]}`), "would round"},
	} {
		_, err := encodeDocument(c.v)
		require.ErrorContains(t, err, c.want, "%T", c.v)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestDocumentStoresOrdinaryValues(t *testing.T) {
	type login struct {
		Token *token `reside:"exported"`
		Extra any    `reside:"exported"`
		cache []int  `json:"-"` //nolint:unused // the test is about this field
	}
	for want, v := range map[string]any{
		`{"Token":{"Access":"t"},"Extra":{"Access":"u"}}`: login{Token: &token{"t", 1}, Extra: token{"u", 2}},
		`{"Name":"<a&b>"}`:              &message{Name: "<a&b>", sizeCache: 1},
		`["1970-01-01T00:00:01Z",null]`: []optionalTime{{oneSecond, true}, {}},
		`{"N":0}`: &struct {
			sync.Mutex
			N int
			S fmt.Stringer `json:",omitempty"`
		}{},
		`{"s":"active"}`: map[string]any{"s": status(1)},
		`[100000000000000000000,0.30000000000000004]`:     []float64{1e20, math.Nextafter(0.3, 1)},
		`[18446744073709551615]`:                          []*big.Int{new(big.Int).SetUint64(math.MaxUint64)},
		`[0.10000000000000001,"12345678901234567890123"]`: json.RawMessage(`[0.10000000000000001,"12345678901234567890123"]`),
	} {
		text, err := encodeDocument(v)
		require.NoError(t, err, "%T", v)
		require.Equal(t, want, text)
	}
}

func TestDocumentChecksOnlyGoNames(t *testing.T) {
	type tagged struct {
		ID    int `json:"ID"`
		Owner int `json:"owner"`
	}
	type optional struct {
		ID     int
		UserID int `json:",omitempty"`
	}
	for _, c := range []struct {
		text    string
		into    any
		renamed string // "" if the read succeeds
	}{
		{`{"ID":1,"Old":7}`, withNew[int]{}, `stored field Old, and its field New is not stored; if it was renamed, tag the new field json:"Old"`},
		{`{"ID":1,"Old":false}`, withNew[*bool]{}, "field Old"},
		{`{"id":1,"old":{"a":[{"ID":1},{"ID":1,"Old":"x"}]}}`, withOld[map[string][]withNew[string]]{}, "Old: the type lacks"},
		{`{"ID":1,"user_id":7}`, optional{}, "its field UserID"},
		{`{"Total":0}`, optional{}, "none of the type's fields"},

		{`{"ID":1,"UserID":7}`, tagged{}, ""},
		{`{"UserID":7}`, tagged{}, ""},
		{`{"ID":1,"Owner":7}`, optional{}, ""},
		{`{"ID":1,"new":7,"Old":7}`, withNew[int]{}, ""},
		{`{"ID":1}`, withNew[int]{}, ""},
		{`{"ID":1,"Old":{"A":0,"B":[""]}}`, withNew[int]{}, ""},
		{`{"ID":1,"Old":"0001-01-01T00:00:00Z"}`, withNew[time.Time]{}, ""},
		{`{"ID":1,"Fax":"555"}`, withNew[bool]{}, ""},
	} {
		err := DecodeDocument([]byte(c.text), reflect.New(reflect.TypeOf(c.into)).Interface())
		if c.renamed == "" {
			require.NoError(t, err, c.text)
			continue
		}
		require.ErrorIs(t, err, msgpack.ErrUnknownField, c.text)
		require.ErrorContains(t, err, c.renamed)
	}
}

func TestDocumentReturnsLargeIntegersInInterfaces(t *testing.T) {
	var v withOld[any]
	text := `{"Old":{"a":[9007199254740993,18446744073709551615,-9007199254740993,1000000000000000000,1.5,7]}}`
	require.NoError(t, DecodeDocument([]byte(text), &v))
	want := []any{int64(1<<53 + 1), uint64(math.MaxUint64), int64(-1<<53 - 1), 1e18, 1.5, 7.0}
	require.Equal(t, map[string]any{"a": want}, v.Old)
}
