package table

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/untyped"
	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/table"
)

// lowerTeam has the name of byTeam, but another function.
var lowerTeam = table.NewIndex("team", func(u user) string { return strings.ToLower(u.Team) })

func TestOpenChecksSmallTableInOneRoundTrip(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		var m meter
		s := connect(t, remote.Options{Dial: m.dial}, addr)
		users := filledUsers(t, s, 10)
		openUsers(t, s, byEmail, byTeam)
		few, _ := m.measure(func() { openUsers(t, s, byEmail, byTeam) })
		require.NoError(t, users.InsertMany(t.Context(), newUsers(11, 1000)...))
		many, _ := m.measure(func() { openUsers(t, s, byEmail, byTeam) })
		require.Equal(t, few+1, many)

		require.NoError(t, users.Set(t.Context(), 500, user{Email: newUser(500).Email, Team: "team5X"}))
		require.ErrorIs(t, errOf(table.Open[int64](t.Context(), s, "users", lowerTeam)), table.ErrSchema)
	})
}

func TestBackgroundCheckBesideWriters(t *testing.T) {
	backend.Each(t, func(t *testing.T, b backend.Backend) {
		const n = 2000
		ctx := t.Context()
		s := b.Open(t)
		writers := []*userTable{filledUsers(t, s, n), openUsers(t, s, byEmail)}
		require.NoError(t, writers[0].Set(ctx, n+1, user{Email: newUser(500).Email + "x", Team: "team5X"}))
		require.NoError(t, writers[0].InsertMany(ctx, newUsers(n+2, n+100)...))

		writing, stop := context.WithCancel(ctx)
		defer stop()
		var group errgroup.Group
		for i, users := range writers {
			group.Go(func() error {
				for id := int64(i); writing.Err() == nil; id += 2 {
					moved := newUser(id%n + 1)
					moved.Team = newUser(id / 7).Team
					if err := users.Set(ctx, id%n+1, moved); err != nil {
						return err
					}
				}
				return nil
			})
		}

		same := openUsers(t, s, byEmail, byTeam)
		require.NoError(t, poll(ctx, func() (bool, error) {
			stored, err := untyped.Open(ctx, s, engine.TableName{Name: "users"})
			return err == nil && len(stored.Schema.IndexChecks) > 0 && stored.Schema.IndexChecks[0].Done, err
		}))
		stop()
		require.NoError(t, group.Wait())
		require.EqualValues(t, n+100, must(same.Count(ctx, byTeam)))
		stored := must(untyped.Open(ctx, s, engine.TableName{Name: "users"}))
		require.NoError(t, stored.Verify(ctx, func(f untyped.Finding) { t.Error(f.Text) }, func(int) {}))

		changed := openUsers(t, s, byEmail, lowerTeam)
		require.NoError(t, poll(ctx, func() (bool, error) {
			return errors.Is(errOf(changed.Count(ctx, lowerTeam)), table.ErrSchema), nil
		}))
		require.ErrorIs(t, changed.Set(ctx, 1, newUser(1)), table.ErrSchema)
		require.True(t, must(changed.Remove(ctx, 1)))
	})
}
