package table

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/table"
)

func TestShadowFindsNoDifference(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		shadow := closeLater(t, store.New(store.Options{}))
		report := func(d remote.Difference) { t.Errorf("unexpected difference: %v", d) }
		s := closeLater(t, remote.Shadow(connect(t, remote.Options{}, addr), shadow, report))
		useAllWrites(t, s, table.Options[user]{})

		users := filledUsers(t, s, overBatch)
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			return errOf(users.In(tx).Add(ctx, newUser))
		}))
		requireUsers(t, users, overBatch+1)
		requireUsers(t, openUsers(t, shadow, byEmail, byTeam), overBatch+1)
	})
}
