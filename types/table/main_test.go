package table_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// TestMain checks for goroutine leaks.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newStore(t testing.TB, o store.Options) *store.Store {
	s := store.New(o)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

type users = table.Table[int64, User]

func open(t *testing.T, s *store.Store, indexes ...table.Indexer[User]) *users {
	t.Helper()
	u, err := table.Open[int64](t.Context(), s, "users", indexes...)
	require.NoError(t, err)
	return u
}

// user returns a user with a unique email address, in one of three teams.
func user(id int64) User {
	return User{Name: fmt.Sprintf("n%04d", id), Team: fmt.Sprint("t", id%3), Email: fmt.Sprintf("%04d@example.com", id)}
}

// fill stores the users with the keys in [1, n].
func fill(t *testing.T, u *users, n int64) {
	t.Helper()
	for id := int64(1); id <= n; id++ {
		require.NoError(t, u.Set(t.Context(), id, user(id)))
	}
}

// keys returns the keys that Range yields for q, and checks that Count agrees.
func keys[K, V any](t *testing.T, tab *table.Table[K, V], q table.Query) []K {
	t.Helper()
	all := []K{}
	for row, err := range tab.Range(t.Context(), q) {
		require.NoError(t, err)
		all = append(all, row.Key)
	}
	n, err := tab.Count(t.Context(), q)
	require.NoError(t, err)
	require.Len(t, all, int(n), "Count must agree with Range")
	return all
}

// stored returns the numbers of fields and members in the keys of u.
func stored(t *testing.T, s *store.Store, u *users) (fields, members int64) {
	t.Helper()
	fields, err := types.NewHash[string, string](s, u.Keys()[0]).Len(t.Context())
	require.NoError(t, err)
	members, err = types.NewZSet[string](s, u.Keys()[1]).Len(t.Context())
	require.NoError(t, err)
	return fields, members
}

func digest(t *testing.T, s *store.Store) string {
	t.Helper()
	d, err := s.Digest(t.Context())
	require.NoError(t, err)
	return d
}

// bubble runs test in virtual time, with a new store.
func bubble(t *testing.T, o store.Options, test func(t *testing.T, s *store.Store)) {
	synctest.Test(t, func(t *testing.T) { test(t, newStore(t, o)) })
}

// pass lets d elapse in a bubble, and waits until the background work has ended.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// errorOf returns the last result of a call.
func errorOf[T any](_ T, err error) error { return err }

func errorOf2[T, U any](_ T, _ U, err error) error { return err }
