package types_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestStringOldDecodesEventValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ctx := store.New(store.Options{}), t.Context()
		defer func() { require.NoError(t, s.Close()) }()
		users := types.NewString[job](s, "user:1")
		_, err := users.SetWith(ctx, job{Name: "Ann"}, types.SetOptions{Expiry: types.After(time.Hour)})
		require.NoError(t, err)
		_, err = types.NewList[string](s, "user:2").PushBack(ctx, "no user")
		require.NoError(t, err)
		_, err = s.Expire(ctx, "user:2", 2*time.Hour)
		require.NoError(t, err)
		events, err := s.Events(ctx, "user:*")
		require.NoError(t, err)
		defer events.Close()
		time.Sleep(24 * time.Hour)

		e, err := events.Next(ctx)
		require.NoError(t, err)
		v, ok, err := users.Old(e)
		require.NoError(t, err)
		require.True(t, ok)
		require.Equal(t, job{Name: "Ann"}, v)
		_, _, err = types.NewString[int](s, "").Old(e)
		require.Error(t, err, "Old must fail if the value does not decode as an integer")

		e, err = events.Next(ctx)
		require.NoError(t, err)
		_, ok, err = users.Old(e)
		require.NoError(t, err)
		require.False(t, ok, "Old must report no value for a key that is not a string")
	})
}
