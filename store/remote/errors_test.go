package remote_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

func TestServerErrorsNameTheKey(t *testing.T) {
	ctx, s := t.Context(), open(t, remote.Options{}, oracle.StartRedis(t))
	require.NoError(t, types.NewString[string](s, "name").Set(ctx, "secret"))

	_, err := types.NewHash[string, string](s, "name").Len(ctx)
	require.ErrorIs(t, err, store.ErrWrongType)
	require.EqualError(t, err, `reside: key "name" does not hold a hash; use a handle of the key's type, or delete the key`)

	// The reply does not say which key is wrong, so the message must not advise deleting one.
	_, err = types.NewSet[string](s, "tags").Union(ctx, types.NewSet[string](s, "name"))
	require.ErrorIs(t, err, store.ErrWrongType)
	require.EqualError(t, err,
		`reside: one of the keys "tags", "name" holds a type that the call does not accept; check them with Store.Type`)

	_, err = types.NewCounter(s, "name").Incr(ctx)
	require.ErrorIs(t, err, store.ErrNotInteger)
	require.EqualError(t, err, `reside: key "name": stored value is not a 64-bit integer`)
}

func TestUndefinedConstantsAreRejected(t *testing.T) {
	for name, s := range map[string]*store.Store{"local": local(t), "remote": open(t, remote.Options{}, served(t))} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			text := types.NewString[string](s, "text")
			list := types.NewList[string](s, "list")
			hash := types.NewHash[string, string](s, "hash")
			zset := types.NewZSet[string](s, "zset")
			must(list.PushBack(ctx, "a", "b"))
			must(zset.Add(ctx, "a", 1))
			rejected := func(results ...any) {
				t.Helper()
				err, _ := results[len(results)-1].(error)
				require.ErrorIs(t, err, store.ErrOptions)
			}
			rejected(list.Move(ctx, list, types.Back+1, types.Front))
			rejected(list.WaitMove(ctx, list, types.Front, types.Back+1))
			rejected(types.PopFirst(ctx, types.Back+1, 1, list))
			rejected(types.PopFirstScored(ctx, types.Highest+1, 1, zset))
			rejected(zset.Union(ctx, types.CombineOptions{Aggregate: types.Max + 1}))
			rejected(text.SetWith(ctx, "v", types.SetOptions{If: types.IfPresent + 1}))
			rejected(text.SwapWith(ctx, "v", types.SetOptions{If: types.IfPresent + 1}))
			rejected(hash.SetWith(ctx, types.HSetOptions{If: types.IfPresent + 1}, types.Pair[string, string]{}))
			rejected(hash.ExpireFields(ctx, time.Hour, store.When(5), "f"))
			require.Equal(t, []string{"a", "b"}, must(list.Range(ctx, 0, -1)))
		})
	}
}
