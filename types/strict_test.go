package types_test

import (
	"math"
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types"
)

// strictCase returns a test that stores v with Strict in a string and in a stream. The error must contain wantErr or,
// if that is empty, the stored bytes must be those of the default encoding.
func strictCase[T any](v T, wantErr string) func(*testing.T) {
	return func(t *testing.T) {
		s, ctx := newStore(t), t.Context()
		strict := types.Strict[T]{}
		require.NoError(t, putValue(t, s, nil, "default", v))
		for _, err := range []error{putValue(t, s, strict, "strict", v), errorOf(types.NewStreamCodec(s, "x", strict).Add(ctx, v))} {
			if wantErr == "" {
				require.NoError(t, err)
				continue
			}
			require.ErrorIs(t, err, types.ErrEncode)
			require.ErrorContains(t, err, wantErr)
			require.NotContains(t, err.Error(), "secret")
		}
		stored, err := types.GetMany[string](ctx, s, "default", "strict")
		require.NoError(t, err)
		require.Equal(t, wantErr == "", stored[0] == stored[1])
		_, ok, err := getValue(t, s, strict, "strict")
		require.NoError(t, err)
		require.Equal(t, wantErr == "", ok)
	}
}

func TestStrict(t *testing.T) {
	type login struct {
		Password string `json:"-"`
	}
	type tagged struct {
		Kept    string `json:"-" msgpack:"kept"`
		Omitted string `json:"-" msgpack:"-"`
		cached  int    `msgpack:"-"`
	}
	type common struct {
		placed
		At    time.Time
		Big   *big.Int
		NaN   float64
		Bytes []byte
		Any   any
	}
	for name, test := range map[string]func(*testing.T){
		"string":                  strictCase("a", ""),
		"time":                    strictCase(time.Now(), ""),
		"msgpack tags":            strictCase(tagged{"a", "b", 1}, ""),
		"common types":            strictCase(common{placed{envelope{"north"}, 7}, time.Now(), big.NewInt(7), math.NaN(), nil, []any{int64(1), "a"}}, ""),
		"hidden from JSON":        strictCase(login{"secret"}, `the field Password has the tag json:"-"`),
		"int in an interface":     strictCase(common{Any: 1}, "Any: int in an interface would be decoded as int64"),
		"map key in an interface": strictCase(map[any]bool{1: true}, "int in an interface"),
	} {
		t.Run(name, test)
	}
}
