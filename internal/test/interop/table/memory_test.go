package table

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// makeFull makes a server reject all writes that add data.
func makeFull(admin *oracle.Node) {
	admin.Must("CONFIG SET maxmemory-policy noeviction")
	admin.Must("CONFIG SET maxmemory 1")
}

func TestFullServerRejectsWrites(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		ctx := t.Context()
		admin := oracle.NodeAt(t, addr)
		s := connect(t, remote.Options{}, addr)
		before := dump(admin, filledUsers(t, s, 20))
		makeFull(admin)

		users := openUsers(t, s, byEmail, byTeam)
		insert := func(ctx context.Context, tx *store.Tx) error { return users.In(tx).Insert(ctx, 21, newUser(21)) }
		for name, err := range map[string]error{
			"Set":              users.Set(ctx, 1, newUser(21)),
			"SetFor":           users.SetFor(ctx, 1, newUser(21), longTTL),
			"Insert":           users.Insert(ctx, 21, newUser(21)),
			"InsertMany":       users.InsertMany(ctx, newUsers(21, 30)...),
			"Add":              errOf(users.Add(ctx, newUser)),
			"Update":           users.Update(ctx, 1, visit),
			"in a transaction": s.Update(ctx, insert),
			"new index":        errOf(table.Open[int64](ctx, s, "users", byVisits)),
		} {
			require.ErrorIs(t, err, store.ErrNoMemory, name)
		}
		requireUsers(t, users, 20)
		require.Equal(t, before, dump(admin, users))
	})
}

func TestFullServerAllowsRemovals(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		ctx := t.Context()
		admin := oracle.NodeAt(t, addr)
		s := connect(t, remote.Options{}, addr)
		users := filledUsers(t, s, overBatch)
		openUsers(t, s, byVisits)
		storeExpired(t, s, 1001, 1010)
		makeFull(admin)

		// The hash also has the schema and the counter, and the sorted set the marker.
		requireStored := func(records int) {
			require.Equal(t, strconv.Itoa(records+2), admin.Must("HLEN", users.Keys()[0]))
			require.Equal(t, strconv.Itoa(3*records+1), admin.Must("ZCARD", users.Keys()[1]))
		}
		require.True(t, must(openUsers(t, s).DropIndex(ctx, "visits")))
		requireStored(overBatch)
		require.True(t, must(users.Remove(ctx, overBatch)))
		require.NoError(t, s.View(ctx, func(ctx context.Context, tx *store.Tx) error {
			must(tx.Exists(ctx, "watched"))
			return errOf(users.In(tx).Len(ctx))
		}))
		require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			return errOf(users.In(tx).Remove(ctx, overBatch-1))
		}))
		require.EqualValues(t, overBatch-13, must(users.RemoveRange(ctx, byEmail.Above(newUser(11).Email))))
		requireStored(11)

		require.True(t, must(users.Expire(ctx, 11, shortTTL)))
		require.NoError(t, awaitExpiry(ctx, s))
		admin.Until("a query has the expired record reclaimed", func() bool {
			requireUsers(t, users, 10)
			return admin.Must("HLEN", users.Keys()[0]) == "12"
		})
		requireStored(10)

		require.NoError(t, users.Drop(ctx))
		require.Equal(t, "0", admin.Must("DBSIZE"))
	})
}

func TestWriteToFullServerReclaimsRecords(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		admin := oracle.NodeAt(t, addr)
		s := connect(t, remote.Options{}, addr)
		users := filledUsers(t, s, 10)
		storeExpired(t, s, 11, 20)
		makeFull(admin)
		require.ErrorIs(t, users.Insert(t.Context(), 21, newUser(21)), store.ErrNoMemory)
		require.Equal(t, "12", admin.Must("HLEN", users.Keys()[0]))
	})
}

func TestFullServerReclaimsUnopenedTables(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		admin := oracle.NodeAt(t, addr)
		earlier := connect(t, remote.Options{}, addr)
		records := filledUsers(t, earlier, 10).Keys()[0]
		storeExpired(t, earlier, 11, 20)
		require.NoError(t, earlier.Close())

		s := connect(t, remote.Options{}, addr)
		makeFull(admin)
		require.ErrorIs(t, types.NewString[int](s, "k").Set(t.Context(), 1), store.ErrNoMemory)
		admin.Until("the expired records are deleted", func() bool { return admin.Must("HLEN", records) == "12" })
	})
}

func TestLostKey(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		ctx := t.Context()
		admin := oracle.NodeAt(t, addr)
		s := connect(t, remote.Options{}, addr)
		users := filledUsers(t, s, overBatch-1)
		must(users.Add(ctx, newUser))
		require.True(t, must(users.Expire(ctx, 1, longTTL)))
		records := users.Keys()[0]
		order := users.Keys()[1]
		requireCorrupt := func() {
			before := dump(admin, users)
			rows, err := collect(ctx, users, byTeam)
			require.Empty(t, rows)
			for name, err := range map[string]error{
				"Range":       err,
				"First":       errOf2(users.First(ctx, byEmail.Equal("none"))),
				"Page":        errOf2(users.Page(ctx, users.ByKey())),
				"Count":       errOf(users.Count(ctx, byTeam)),
				"Len":         errOf(users.Len(ctx)),
				"Insert":      users.Insert(ctx, -1, newUser(1)),
				"Add":         errOf(users.Add(ctx, newUser)),
				"Update":      users.Update(ctx, 1, visit),
				"Remove":      errOf(users.Remove(ctx, 1)),
				"RemoveRange": errOf(users.RemoveRange(ctx, byTeam)),
				"in a transaction": s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
					return users.In(tx).Set(ctx, -1, newUser(1))
				}),
			} {
				require.ErrorIs(t, err, table.ErrCorrupt, name)
			}
			require.Equal(t, before, dump(admin, users))
		}

		intact := dump(admin, users)
		admin.Must("DEL", order)
		requireCorrupt()
		require.Equal(t, newUser(1), found(users.Get(ctx, 1)))
		openUsers(t, s) // it needs no index function
		require.Equal(t, intact, dump(admin, users))
		requireUsers(t, users, overBatch)

		admin.Must("DEL", records)
		requireCorrupt()
		require.ErrorIs(t, errOf2(users.Get(ctx, 1)), table.ErrCorrupt)
		require.ErrorIs(t, errOf(table.Open[int64, user](ctx, s, "users")), table.ErrCorrupt)
		require.NoError(t, users.Drop(ctx))
		require.NoError(t, users.InsertMany(ctx, newUsers(1, 10)...))
		requireUsers(t, users, 10)
	})
}

func TestKeyLostDuringRange(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		admin := oracle.NodeAt(t, addr)
		s := connect(t, remote.Options{}, addr)
		for lost := range 2 {
			users := filledUsers(t, s, 100)
			var last error
			for _, last = range users.Range(t.Context(), byTeam) {
				admin.Must("DEL", users.Keys()[lost])
			}
			require.ErrorIs(t, last, table.ErrCorrupt)
			require.NoError(t, users.Drop(t.Context()))
		}
	})
}

func TestTableWorksAfterFlush(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		ctx := t.Context()
		admin := oracle.NodeAt(t, addr)
		users := filledUsers(t, connect(t, remote.Options{}, addr), 20)
		admin.Must("FLUSHALL")
		require.Zero(t, must(users.Count(ctx, byTeam)))
		require.Equal(t, "0", admin.Must("DBSIZE"), "expected a query not to create the table")

		// This time, a write is the first call to notice.
		require.NoError(t, users.InsertMany(ctx, newUsers(1, 20)...))
		admin.Must("FLUSHALL")
		admin.Must("SCRIPT FLUSH")
		for range 10 {
			must(users.Add(ctx, newUser))
		}
		requireUsers(t, users, 10)
	})
}

func TestOpenRefusesEvictingServer(t *testing.T) {
	eachRedis(t, func(t *testing.T, server string) {
		addr := startServer(t, server, "--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lru")
		admin := oracle.NodeAt(t, addr)
		s := connect(t, remote.Options{}, addr)
		open := func(accept string) error {
			return errOf(table.OpenWith[int64](t.Context(), s, "users", table.Options[user]{Accept: accept}))
		}
		require.ErrorContains(t, open(""), `add "evictable-keys" to Options.Accept`)
		require.NoError(t, open("evictable-keys"))

		for _, change := range []string{
			"CONFIG SET maxmemory-policy volatile-lru", "CONFIG SET maxmemory 0", "ACL SETUSER default -info",
		} {
			admin.Must("CONFIG SET maxmemory 1gb")
			admin.Must("CONFIG SET maxmemory-policy allkeys-lru")
			require.ErrorIs(t, open(""), store.ErrOptions)
			admin.Must(change)
			require.NoError(t, open(""), change)
		}
	})
}

// The records of one batch have at most about 4 MiB, and the script and its caller must agree where the batch ends.
func TestLargeRecords(t *testing.T) {
	eachRedis(t, func(t *testing.T, server string) {
		ctx := t.Context()
		var m meter
		s := connect(t, remote.Options{Dial: m.dial}, startServer(t, server))
		rows := make([]types.Pair[int, string], 7)
		for i := range rows {
			rows[i] = types.Pair[int, string]{Key: i, Value: strings.Repeat("x", 1<<20-i)}
		}
		require.NoError(t, must(table.Open[int, string](ctx, s, "files")).InsertMany(ctx, rows...))

		bySize := table.NewIndex("size", func(file string) int { return len(file) })
		files := must(table.Open[int](ctx, s, "files", bySize))
		trips, _ := m.measure(func() {
			page, _, err := files.Page(ctx, bySize.Reverse())
			require.NoError(t, err)
			require.True(t, slices.Equal(rows, page), "expected all records, from the largest")
		})
		require.EqualValues(t, 2, trips)
		require.EqualValues(t, len(rows), must(files.RemoveRange(ctx, bySize)))
	})
}
