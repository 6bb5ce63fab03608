package table

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/table"
)

// TestMigrationsStartTogether interrupts a migration with a kill, and then resumes it in all clients at once.
func TestMigrationsStartTogether(t *testing.T) {
	const n = 4*batchSize + 10
	teams := table.NewIndex("team", func(team string) string { return team })
	migrate := func(ctx context.Context, s *store.Store, onRecord func(id int64) error) (*table.Table[string, string], error) {
		users, err := table.Open[int64, user](ctx, s, "users")
		if err != nil {
			return nil, err
		}
		teamByEmail, err := table.Open[string, string](ctx, s, "teams", teams)
		if err != nil {
			return nil, err
		}
		for {
			err := table.Migrate(ctx, teamByEmail, users, func(id int64, u user) (string, string, error) {
				return u.Email, u.Team, onRecord(id)
			})
			if !errors.Is(err, remote.ErrUnknown) { // an election has interrupted it
				return teamByEmail, err
			}
		}
	}

	for _, kind := range deployments() {
		t.Run(kind.name, func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			d := kind.start(t)
			require.True(t, must(filledUsers(t, d.store(0), n).Expire(ctx, n, longTTL)))
			failAt := func(failing int64) func(int64) error {
				return func(id int64) error {
					if id == failing {
						return errRollback
					}
					return nil
				}
			}
			require.ErrorIs(t, errOf(migrate(ctx, d.store(0), failAt(overBatch))), errRollback)
			if d.kill != nil {
				d.kill()
			}

			var g errgroup.Group
			for client := range numClients {
				g.Go(func() error {
					migrated, err := migrate(ctx, d.store(client), failAt(1))
					if err != nil {
						return err
					}
					count, err := migrated.Count(ctx, teams)
					return compare("Count after Migrate", n, count, err)
				})
			}
			require.NoError(t, g.Wait())
			migrated := must(migrate(ctx, d.store(1), failAt(n)))
			require.Greater(t, found(migrated.TTL(ctx, newUser(n).Email)), longTTL/2)
		})
	}
}
