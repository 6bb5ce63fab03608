package table

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/table"
)

// openPrefixed opens the users with a prefix.
func openPrefixed(t *testing.T, o remote.Options, addrs ...string) error {
	return errOf(table.OpenWith[int64](t.Context(), connect(t, o, addrs...), "users", table.Options[user]{Prefix: "{shop}:"}))
}

func TestUnprefixedRecordsOnAnotherShard(t *testing.T) {
	t.Parallel()
	fake := redistest.NewCluster(t, redistest.ClusterOptions{})
	require.NotEqual(t, fake.ShardOf("{users}"), fake.ShardOf("{shop}"))
	o := remote.Options{Dial: fake.Dial}
	filledUsers(t, connect(t, o, fake.Addrs()...), 1)
	require.ErrorIs(t, openPrefixed(t, o, fake.Addrs()...), table.ErrSchema)
}

func TestUnprefixedRecordsAndPermissions(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		filledUsers(t, connect(t, remote.Options{}, addr), 1)
		admin := oracle.NodeAt(t, addr)
		o := remote.Options{Username: "shop", Password: "password"}

		admin.Must("ACL SETUSER shop on >password ~{shop}:* +@all")
		require.NoError(t, openPrefixed(t, o, addr))
		require.Equal(t, "[]", admin.Ask("ACL LOG"))

		admin.Must("ACL SETUSER shop %R~reside:table:*")
		require.ErrorIs(t, openPrefixed(t, o, addr), table.ErrSchema)
	})
}
