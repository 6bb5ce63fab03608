package table

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/tuple"
	"github.com/residedb/reside/internal/table/untyped"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// These tests check that the batches whose size a table chooses fit in the requests of ElastiCache Serverless.

// numLabels is the number of entries that a user has in byLabel.
const numLabels = 20

func labels(u user) []string {
	all := make([]string, numLabels)
	for i := range all {
		all[i] = fmt.Sprint(u.Email, i)
	}
	return all
}

var (
	byLabel       = table.NewMultiIndex("label", labels)
	byUniqueLabel = table.NewMultiIndex("unique label", labels).Unique()
)

// newServerless returns a fake server, and a store for it. The test fails if a request has over 3,999 arguments.
func newServerless(t *testing.T) (*redistest.Server, *store.Store) {
	t.Parallel()
	fake := redistest.New(t, redistest.Options{Store: store.Options{Clock: redistest.NewClock(time.Now())}})
	t.Cleanup(func() {
		longest := 0
		for _, c := range fake.Commands() {
			longest = max(longest, len(c.Words))
		}
		require.LessOrEqual(t, longest, 3999)
	})
	return fake, connect(t, remote.Options{}, fake.Addr())
}

// manyIndexes returns n indexes in each of which other users come first and last.
func manyIndexes(n int) (indexes []table.Indexer[user]) {
	for i := range n {
		rotated := func(u user) int { return (u.Visits + 32*i) % (32 * n) }
		indexes = append(indexes, table.NewIndex(fmt.Sprint("index", i), rotated))
	}
	return indexes
}

func TestBuildAndDropLimitArguments(t *testing.T) {
	for name, index := range map[string]table.Indexer[user]{"label": byLabel, "unique label": byUniqueLabel} {
		t.Run(name, func(t *testing.T) {
			fake, s := newServerless(t)
			filledUsers(t, fake.Store(), overBatch)
			openUsers(t, s, index)
			require.Equal(t, (3+numLabels)*overBatch, numMembers(t, s))

			require.True(t, must(openUsers(t, s).DropIndex(t.Context(), name)))
			require.Equal(t, 3*overBatch, numMembers(t, s))
		})
	}
}

// numMembers returns the number of keys and index entries of the users. It includes the marks of pending records.
func numMembers(t *testing.T, s *store.Store) int {
	order := types.NewZSet[string](s, "reside:table:{users}:order")
	return int(must(order.Len(t.Context()))) - 1 // the marker
}

func TestBuildFindsDuplicateInLaterRequest(t *testing.T) {
	fake, s := newServerless(t)
	rows := newUsers(1, batchSize)
	rows[batchSize-1].Value = rows[0].Value
	require.NoError(t, openUsers(t, fake.Store()).InsertMany(t.Context(), rows...))
	require.ErrorIs(t, errOf(table.Open[int64](t.Context(), s, "users", byUniqueLabel)), table.ErrDuplicate)
}

func TestCatchUpLimitsArguments(t *testing.T) {
	fake, s := newServerless(t)
	require.NoError(t, openUsers(t, s, byLabel).Set(t.Context(), 1, newUser(1)))
	require.NoError(t, openUsers(t, fake.Store()).InsertMany(t.Context(), newUsers(2, overBatch)...))
	openUsers(t, s, byLabel)
	require.Equal(t, (1+numLabels)*overBatch, numMembers(t, s))
}

func TestRemoveRangeLimitsArguments(t *testing.T) {
	fake, s := newServerless(t)
	require.NoError(t, openUsers(t, fake.Store(), byLabel).InsertMany(t.Context(), newUsers(1, overBatch)...))
	users := openUsers(t, s, byLabel)
	require.EqualValues(t, overBatch, must(users.RemoveRange(t.Context(), users.ByKey())))
	require.Zero(t, numMembers(t, s))
}

func TestReclaimLimitsArguments(t *testing.T) {
	fake, s := newServerless(t)
	writer := connect(t, remote.Options{}, fake.Addr())
	users := openUsers(t, writer, byLabel)
	for _, row := range newUsers(1, batchSize-1) {
		require.NoError(t, users.SetFor(t.Context(), row.Key, row.Value, longTTL))
	}
	require.NoError(t, writer.Close())
	fake.Clock().Advance(2 * longTTL)

	openUsers(t, s, byLabel)
	require.Zero(t, numMembers(t, s))
}

func TestRebuildLimitsArguments(t *testing.T) {
	fake, s := newServerless(t)
	users := openUsers(t, fake.Store(), byLabel)
	require.NoError(t, users.InsertMany(t.Context(), newUsers(1, overBatch)...))
	require.NoError(t, errOf(s.Delete(t.Context(), users.Keys()[1])))
	openUsers(t, s, byLabel)
	require.Equal(t, (1+numLabels)*overBatch, numMembers(t, s))
}

func TestMigrateLimitsArguments(t *testing.T) {
	_, s := newServerless(t)
	from := filledUsers(t, closeLater(t, store.New(store.Options{})), overBatch)
	to := openUsers(t, s, byUniqueLabel)
	converted := 0
	require.NoError(t, table.Migrate(t.Context(), to, from, func(id int64, u user) (int64, user, error) {
		converted++
		return id, u, nil
	}))
	require.Equal(t, overBatch, converted, "expected no record to be converted twice")
	requireRows(t, newUsers(1, overBatch), to, to.ByKey())
}

func TestQueryWithPendingRecordsLimitsArguments(t *testing.T) {
	const n = 1100 // more than one batch of a query
	fake, s := newServerless(t)
	filledUsers(t, fake.Store(), n-1)
	users := openUsers(t, s, byEmail)
	require.NoError(t, openUsers(t, fake.Store()).Set(t.Context(), n, newUser(n)))
	requireRows(t, newUsers(1, n), users, byEmail.Limit(n))
}

func TestOpenWithManyIndexesLimitsArguments(t *testing.T) {
	const n = 30
	fake, s := newServerless(t)
	rows := newUsers(1, 32*n)
	for i := range rows {
		rows[i].Value.Visits = i
	}
	require.NoError(t, openUsers(t, fake.Store(), manyIndexes(n)...).InsertMany(t.Context(), rows...))

	// A pending record and a missing index make Open read its sample in several round trips.
	require.NoError(t, openUsers(t, fake.Store()).Set(t.Context(), 0, user{}))
	openUsers(t, s, manyIndexes(n)[1:]...)
}

func TestImportLimitsArguments(t *testing.T) {
	fake, s := newServerless(t)
	require.NoError(t, openUsers(t, fake.Store(), byLabel).InsertMany(t.Context(), newUsers(1, batchSize)...))
	users := must(untyped.Open(t.Context(), s, handles.TableName{Name: "users"}))
	keys := make([][]byte, batchSize)
	for i := range keys {
		keys[i] = tuple.AppendInt(nil, int64(i+1))
	}
	require.NoError(t, users.Put(t.Context(), must(users.Get(t.Context(), keys...)), 0))
	require.Equal(t, 2*batchSize, numMembers(t, s), "expected each record to be pending")
}

func TestTransactionLimitsArguments(t *testing.T) {
	for _, n := range []int{1000, 3000} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			fake, s := newServerless(t)
			direct := filledUsers(t, fake.Store(), int64(n))
			users := openUsers(t, s)
			runs := 0
			require.NoError(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				runs++
				for _, err := range users.In(tx).Range(ctx, users.ByKey()) {
					if err != nil {
						return err
					}
				}
				if runs > 1 {
					return nil
				}
				return direct.Update(t.Context(), 700, func(u *user) error {
					u.Visits++
					return nil
				})
			}))
			require.Equal(t, 2, runs)
		})
	}
}
