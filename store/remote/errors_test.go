package remote_test

import (
	"testing"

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
