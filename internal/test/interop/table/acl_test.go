package table

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/table"
)

// The permissions that the README of package table lists.
const (
	readCommands  = "+evalsha_ro +eval_ro +time +hget +hlen +zrange +zlexcount"
	writeCommands = "+evalsha +eval +hset +hdel +hincrby +hscan +zadd +zrem +unlink"
	readerRules   = "%R~reside:table:* " + readCommands
	writerRules   = "~reside:table:* " + readCommands + " " + writeCommands
)

// denial is in the text of every server's error for a missing permission.
const denial = "permissions"

// logIn creates a user with the given rules, and returns a store for it.
func logIn(t *testing.T, admin *oracle.Node, name, rules string) *store.Store {
	admin.Must("ACL SETUSER " + name + " reset on >password " + rules)
	return connect(t, remote.Options{Username: name, Password: "password"}, admin.Addr)
}

// dump returns the values of the table's keys.
func dump(admin *oracle.Node, users *userTable) []string {
	var lines []string
	for pair := range slices.Chunk(must(admin.Do("HGETALL", users.Keys()[0])).Elems, 2) {
		lines = append(lines, fmt.Sprint(pair))
	}
	slices.Sort(lines) // the order of the fields changes when a hash is rehashed
	return append(lines, admin.Ask("ZRANGE", users.Keys()[1], "0", "-1"))
}

// storeExpired leaves expired records with the keys from first to last in the table of s.
func storeExpired(t *testing.T, s *store.Store, first, last int64) {
	// No record expires during a transaction, and the table ends with it, so nothing starts to reclaim them.
	users := openUsers(t, s, byEmail, byTeam)
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) (err error) {
		for id := first; id <= last && err == nil; id++ {
			err = users.In(tx).SetFor(ctx, id, newUser(id), shortTTL)
		}
		return err
	}, users.Keys()...))
	require.NoError(t, awaitExpiry(t.Context(), s))
}

// checkReader checks a store that cannot write. It receives the writes of primary, once catchUp has returned.
func checkReader(t *testing.T, primary, reader *store.Store, catchUp func(), refusal func(error)) {
	ctx := t.Context()
	require.Zero(t, must(openUsers(t, reader, byEmail, byTeam).Len(ctx)))
	filledUsers(t, primary, 20)
	storeExpired(t, primary, 21, 30)
	catchUp()

	users := openUsers(t, reader, byEmail, byTeam, byVisits)
	requireUsers(t, users, 20)
	require.ErrorIs(t, errOf(users.Count(ctx, byVisits)), table.ErrIndexNotReady)
	require.ErrorIs(t, errOf2(users.Page(ctx, byVisits)), table.ErrIndexNotReady)
	if refusal != nil {
		refusal(users.Set(ctx, 1, user{}))
	}

	// The reader computes the entries of up to a batch of pending records itself.
	openUsers(t, primary, byVisits)
	unindexed := openUsers(t, primary)
	require.NoError(t, unindexed.InsertMany(ctx, newUsers(21, 20+batchSize)...))
	catchUp()
	requireUsers(t, users, 20+batchSize)
	requireRows(t, newUsers(1, 20+batchSize), users, byVisits)

	require.NoError(t, unindexed.InsertMany(ctx, newUsers(21+batchSize, 21+batchSize)...))
	catchUp()
	require.ErrorIs(t, errOf(users.Count(ctx, byTeam)), table.ErrIndexNotReady)
	openUsers(t, primary, byEmail, byTeam)
	catchUp()
	requireUsers(t, users, 21+batchSize)
}

func TestReaderPermissions(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		reader := logIn(t, oracle.NodeAt(t, addr), "reader", readerRules)
		refusal := func(err error) { require.ErrorContains(t, err, denial) }
		checkReader(t, connect(t, remote.Options{}, addr), reader, func() {}, refusal)
	})
}

// useAllWrites makes each kind of write, and leaves no table.
func useAllWrites(t *testing.T, s *store.Store, o table.Options[user]) {
	ctx := t.Context()
	open := func(indexes ...table.Indexer[user]) *userTable {
		return must(table.OpenWith[int64](ctx, s, "users", o, indexes...))
	}
	require.NoError(t, open(byVisits).InsertMany(ctx, newUsers(1, overBatch)...))
	users := open(byEmail, byTeam)
	require.True(t, must(users.DropIndex(ctx, "visits")))
	id := must(users.Add(ctx, newUser))
	require.NoError(t, users.Update(ctx, id, visit))
	require.True(t, must(users.Expire(ctx, id, longTTL)))
	require.NoError(t, users.SetFor(ctx, id, newUser(id), longTTL))
	require.True(t, must(users.Remove(ctx, id)))
	require.EqualValues(t, overBatch-10, must(users.RemoveRange(ctx, users.ByKey().Above(10))))
	requireUsers(t, users, 10)
	require.NoError(t, users.Drop(ctx))
}

func TestWriterPermissions(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		useAllWrites(t, logIn(t, oracle.NodeAt(t, addr), "writer", writerRules), table.Options[user]{})
	})
}

func TestWriterRebuildsOrder(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		admin := oracle.NodeAt(t, addr)
		s := logIn(t, admin, "writer", writerRules)
		admin.Must("DEL", filledUsers(t, s, 10).Keys()[1])
		requireUsers(t, openUsers(t, s, byEmail, byTeam), 10)
	})
}

func TestDeniedWriteChangesNothing(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		ctx := t.Context()
		admin := oracle.NodeAt(t, addr)
		before := dump(admin, filledUsers(t, connect(t, remote.Options{}, addr), 10))
		replace := func(users *userTable) error { return users.Set(ctx, 1, newUser(11)) }
		for command, write := range map[string]func(*userTable) error{
			"evalsha": replace,
			"zrem":    replace,
			"zadd":    replace,
			"hset":    replace,
			"hdel":    func(users *userTable) error { return errOf(users.Remove(ctx, 1)) },
			"hincrby": func(users *userTable) error { return errOf(users.Add(ctx, newUser)) },
			"unlink":  func(users *userTable) error { return users.Drop(ctx) },
		} {
			users := openUsers(t, logIn(t, admin, command, writerRules+" -"+command), byEmail, byTeam)
			require.ErrorContains(t, write(users), denial, command)
			require.Equal(t, before, dump(admin, users), command)
		}
	})
}

func TestPrefix(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		unprefixed := filledUsers(t, connect(t, remote.Options{}, addr), 20)
		s := logIn(t, oracle.NodeAt(t, addr), "shop", "~shop:reside:table:* "+readCommands+" "+writeCommands)
		useAllWrites(t, s, table.Options[user]{Prefix: "shop:"})
		require.ErrorContains(t, errOf(table.Open[int64, user](t.Context(), s, "users")), denial)
		requireUsers(t, unprefixed, 20)
	})
}
