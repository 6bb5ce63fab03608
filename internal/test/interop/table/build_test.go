package table

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/table"
)

// TestBuildDuringWrites builds two indexes while clients without them change one hot record and random others.
func TestBuildDuringWrites(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		ctx := t.Context()
		n := testenv.Long[int64](20*batchSize, 3*batchSize)
		old := openUsers(t, connect(t, remote.Options{}, addr), byTeam)
		require.NoError(t, old.InsertMany(ctx, newUsers(1, n)...))

		r := testenv.Rand(t, 0)
		changeAny := func() error {
			id := 2 + r.Int64N(n+20)
			switch r.IntN(3) {
			case 0:
				return errOf(old.Remove(ctx, id))
			case 1:
				return errOf(old.Expire(ctx, id, longTTL))
			}
			u := newUser(id)
			u.Visits = r.IntN(100)
			return old.Set(ctx, id, u)
		}
		var stop atomic.Bool
		var writers errgroup.Group
		writers.Go(func() (err error) {
			for err == nil && !stop.Load() {
				err = changeAny()
			}
			return err
		})

		// Even on an idle machine, the hot record changes before each of the builder's round trips.
		m := meter{beforeTrip: func() {
			if !stop.Load() {
				assert.NoError(t, old.Update(ctx, 1, visit))
			}
		}}
		s := connect(t, remote.Options{}, addr)
		writers.Go(func() error { return errOf(table.Open[int64](ctx, s, "users", byEmail)) }) // a second builder
		_, err := table.Open[int64](ctx, connect(t, remote.Options{Dial: m.dial}, addr), "users", byVisits, byEmail)
		stop.Store(true)
		require.NoError(t, writers.Wait())
		require.NoError(t, err)

		want := must(collect(ctx, old, old.ByKey()))
		users := openUsers(t, s, byVisits, byEmail)
		requireRows(t, want, users, byEmail)
		slices.SortStableFunc(want, func(a, b userRow) int { return a.Value.Visits - b.Value.Visits })
		requireRows(t, want, users, byVisits)
	})
}
