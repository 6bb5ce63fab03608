package types_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// TestHandlesPrintTheirKey also checks that formatting a handle reveals neither its value nor the store.
func TestHandlesPrintTheirKey(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	name := types.NewString[string](s, "name")
	require.NoError(t, name.Set(ctx, "secret"))
	long := types.NewString[string](s, strings.Repeat("k", 1000))
	for want, handle := range map[string]any{
		`types.String[string]("name")`:                        name,
		`types.Counter("visits")`:                             types.NewCounter(s, "visits"),
		`types.Bitmap("seen")`:                                types.NewBitmap(s, "seen"),
		`types.HyperLogLog[int]("seen")`:                      types.NewHyperLogLog[int](s, "seen"),
		`types.List[[]uint8]("a \"b\"")`:                      types.NewList[[]byte](s, `a "b"`),
		`types.Set[int]("set") of database 3`:                 types.NewSet[int](s.Select(3), "set"),
		`types.ZSet[string]("")`:                              types.NewZSet[string](s, ""),
		`types.Geo[string]("shops")`:                          types.NewGeo[string](s, "shops"),
		`types.Hash[string,int]("hash")`:                      types.NewHash[string, int](s, "hash"),
		`types.Struct[int]("user")`:                           types.NewStruct[int](s, "user"),
		`types.Topic[string]("orders")`:                       types.NewTopic[string](s, "orders"),
		`types.Topics[string]("orders:*")`:                    types.NewTopics[string](s, "orders:*"),
		`types.String[string]("` + long.Key()[:100] + `...")`: long,
	} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s"} {
			require.Equal(t, want, fmt.Sprintf(verb, handle), verb)
		}
		require.Equal(t, fmt.Sprintf("%q", want), fmt.Sprintf("%q", handle))
		require.Equal(t, fmt.Sprintf("%100s", want), fmt.Sprintf("%100v", handle))
	}
	require.NoError(t, s.Update(ctx, func(_ context.Context, tx *store.Tx) error {
		require.Equal(t, `types.String[string]("name")`, fmt.Sprint(name.In(tx)))
		return nil
	}))
}
