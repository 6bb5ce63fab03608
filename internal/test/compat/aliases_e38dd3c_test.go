package compat

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// This file continues aliases_test.go with the aliases that e38dd3c added. It is never changed to fit a later version.

// These aliases are other names of types whose members are checked elsewhere.
var (
	_ *store.PersistenceStatus = new(store.KeptStatus)
	_ *persist.CorruptionError = new(persist.DamageError)
	_ *types.Location[int]     = new(types.Place[int])
	_ *types.Loader[int, bool] = new(func(context.Context, int) (bool, time.Duration, bool, error))
)

func TestACLOptions(t *testing.T) {
	acl := resp.ACL{
		Users: map[string]string{"app": "on >secret +@all"}, File: "", AllChannels: true,
		RenamedCommands: map[string]string{"flushall": "secret"},
	}
	o := resp.Options{ACL: &acl}
	require.NoError(t, o.Check())
	for _, text := range []string{fmt.Sprint(fmt.Formatter(acl)), slog.LogValuer(acl).LogValue().String()} {
		require.Contains(t, text, "app")
		require.NotContains(t, text, "secret")
	}
}
