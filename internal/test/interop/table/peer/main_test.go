package main

import (
	"cmp"
	"errors"
	"flag"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/types/table"
)

var released = flag.String("released", "", "this `program`, compiled against a released version")

// childVariable makes the test binary run main.
const childVariable = "RESIDE_PEER"

func TestMain(m *testing.M) {
	if os.Getenv(childVariable) == "" {
		os.Exit(m.Run())
	}
	main()
}

// TestMixedVersions has another version change a table during and after its migration. Without the flag -released,
// which .ci/promises sets, that is this version too.
func TestMixedVersions(t *testing.T) {
	type later struct {
		Name, Email string
		Count       int `msgpack:",alias:Visits"`
	}
	ctx := t.Context()
	server := backend.Redis(t)
	s := server.Open(t)
	numbers, err := table.Open[int64, int](ctx, s, "numbers")
	require.NoError(t, err)
	for id := range int64(600) {
		require.NoError(t, numbers.Set(ctx, id, 7))
	}
	users, err := table.Open[int64, later](ctx, s, "users")
	require.NoError(t, err)

	errStop := errors.New("stop")
	migrateUntil := func(stop int64) error {
		return table.Migrate(ctx, users, numbers, func(id int64, n int) (int64, later, error) {
			if id == stop {
				return 0, later{}, errStop
			}
			return id, later{"ada", "ada@example.com", n}, nil
		})
	}
	rebuildInPeer := func() {
		_, err := s.Delete(ctx, users.Keys()[1])
		require.NoError(t, err)
		cmd := exec.CommandContext(ctx, cmp.Or(*released, os.Args[0]), server.Addrs[0])
		cmd.Env = append(os.Environ(), childVariable+"=1")
		output, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", output)
	}
	require.ErrorIs(t, migrateUntil(300), errStop)
	rebuildInPeer()
	require.NoError(t, migrateUntil(0), "expected the migration to resume")
	rebuildInPeer()
	require.NoError(t, migrateUntil(599), "expected the migration not to run again")
	require.NoError(t, numbers.Set(ctx, 0, 8))
	require.ErrorContains(t, migrateUntil(0), "may have changes of its own", "expected the peer's write to count")

	records, err := users.Values(ctx, users.ByKey())
	require.NoError(t, err)
	require.Len(t, records, 600)
	require.Equal(t, later{"ada", "ada@example.com", newVisits}, records[1])
	_, err = table.OpenWith[int64](ctx, s, "users", table.Options[struct{ Name string }]{})
	require.ErrorContains(t, err, "the field Email is stored")
}
