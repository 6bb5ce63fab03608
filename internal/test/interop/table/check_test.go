package table

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/untyped"
	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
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

// awaitCheck waits until a check of the index functions has been recorded as done.
func awaitCheck(t *testing.T, s *store.Store, users *userTable) {
	require.NoError(t, poll(t.Context(), func() (bool, error) {
		for last, err := range types.NewZSet[string](s, users.Keys()[1]).Backward(t.Context()) {
			return strings.Contains(last.Member, `"done"`), err
		}
		return false, nil
	}))
}

func TestBackgroundCheckDoesNotConflictWithATransaction(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		s := connect(t, remote.Options{}, addr)
		users := filledUsers(t, s, 2000)
		other := connect(t, remote.Options{}, addr)
		attempts := 0
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			attempts++
			err := users.In(tx).Update(ctx, 1, visit)
			awaitCheck(t, other, openUsers(t, other, byEmail, byTeam))
			return err
		}, users.Keys()...))
		require.Equal(t, 1, attempts)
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
		awaitCheck(t, s, same)
		stop()
		require.NoError(t, group.Wait())
		require.EqualValues(t, n+100, must(same.Count(ctx, byTeam)))
		stored := must(untyped.Open(ctx, s, handles.TableName{Name: "users"}))
		require.NoError(t, stored.Verify(ctx, func(f untyped.Finding) { t.Error(f.Text) }, func(int) {}))

		changed := openUsers(t, s, byEmail, lowerTeam)
		require.NoError(t, poll(ctx, func() (bool, error) {
			return errors.Is(errOf(changed.Count(ctx, lowerTeam)), table.ErrSchema), nil
		}))
		require.ErrorIs(t, changed.Set(ctx, 1, newUser(1)), table.ErrSchema)
		require.True(t, must(changed.Remove(ctx, 1)))
	})
}
