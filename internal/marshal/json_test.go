package marshal

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// An unusualJSON has no methods, and fields for which encoding/json is more lenient than its version 2.
type unusualJSON struct {
	Name    string
	NAME    string
	Count   int      `json:",string"`
	Parts   []string `json:",string"` //nolint:staticcheck // version 1 ignores the option here
	Created time.Time
	Bytes   []byte
	Pair    [2]int
	Labels  map[int]*unusualJSON
	Any     any
	Channel chan int
}

func FuzzDecodeJSON(f *testing.F) {
	for _, text := range []string{
		`{"Name":"a","Count":"7","Created":"2026-01-02T03:04:05Z","Bytes":"YQ==","Labels":{"1":{"Any":[1,{}]}}}`,
		`{"name":"ambiguous"}`,
		`{"Parts":["a"],"Pair":[1,2,3]}`,
		`{"Any":[1],"Channel":null}`,
		`{"Labels":{"1":{"Name":"a"}},"name":"b","Labels":{"2":null}}`,
		`{"Name":"a","Count":7}`,
		`{"Name":"a"} trailing`,
		`{"Name":"a"`,
		"{\"Name\":\"\xff\"}",
		``,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var want, got unusualJSON
		wantErr := json.Unmarshal(text, &want)
		err := DecodeJSON(text, &got)
		require.Equal(t, wantErr == nil, err == nil, "json.Unmarshal returns %v, and DecodeJSON %v", wantErr, err)
		require.Equal(t, want, got)
	})
}

var unmarshalCalls int

type countedJSON int

func (*countedJSON) UnmarshalJSON([]byte) error {
	unmarshalCalls++
	return errors.New("failed")
}

type countedText uint8

func (*countedText) UnmarshalText([]byte) error {
	unmarshalCalls++
	return errors.New("failed")
}

func TestUnmarshalMethodsRunOnce(t *testing.T) {
	type recursive struct {
		Next  *recursive
		Value countedJSON
	}
	type quoted struct {
		Value countedJSON `json:",string"`
	}
	for text, goType := range map[string]reflect.Type{
		`1`:                    reflect.TypeFor[countedJSON](),
		`[1]`:                  reflect.TypeFor[[]*countedJSON](),
		`["a"]`:                reflect.TypeFor[[1]countedText](),
		`{"a":1}`:              reflect.TypeFor[map[countedText]int](),
		`{"b":1}`:              reflect.TypeFor[map[string]countedJSON](),
		`{"Next":{"Value":1}}`: reflect.TypeFor[recursive](),
		`{"Value":"1"}`:        reflect.TypeFor[quoted](),
	} {
		for _, decode := range []func([]byte, any) error{DecodeJSON, DecodeDocument} {
			unmarshalCalls = 0
			require.Error(t, decode([]byte(text), reflect.New(goType).Interface()))
			require.Equal(t, 1, unmarshalCalls, goType)
		}
	}
}
