package table

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/tuple"
	"github.com/residedb/reside/internal/table/untyped"
	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
)

func TestAddDoesNotReuseRemovedKeys(t *testing.T) {
	backend.Each(t, func(t *testing.T, b backend.Backend) {
		ctx := t.Context()
		s := b.Open(t)
		users := openUsers(t, s, byEmail)
		inTx := func(f func(ctx context.Context, users *userTable) error) error {
			return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error { return f(ctx, users.In(tx)) }, users.Keys()...)
		}

		// Lua's numbers cannot tell these keys apart.
		id := int64(1 << 60)
		for name, remove := range map[string]func() error{
			"Remove":      func() error { return errOf(users.Remove(ctx, id)) },
			"RemoveRange": func() error { return errOf(users.RemoveRange(ctx, users.ByKey().From(id))) },
			"transaction": func() error {
				return inTx(func(ctx context.Context, users *userTable) error { return errOf(users.Remove(ctx, id)) })
			},
			"tool": func() error {
				tool := must(untyped.Open(ctx, s, handles.TableName{Name: "users"}))
				return errOf(tool.Remove(ctx, tuple.AppendInt(nil, id)))
			},
		} {
			id += 10
			require.NoError(t, users.InsertMany(ctx, newUsers(id-1, id)...))
			require.NoError(t, remove(), name)
			require.True(t, must(users.Remove(ctx, id-1)))
			require.Equal(t, id+1, must(users.Add(ctx, newUser)), name)
		}

		// The record may be removed between the two steps of Add.
		id += 2
		require.NoError(t, users.Insert(ctx, id, newUser(id)))
		require.Equal(t, id+1, must(users.Add(ctx, func(key int64) user {
			must(users.Remove(ctx, id))
			return newUser(key)
		})))

		id += 10
		var added int64
		attempts := 0
		require.NoError(t, inTx(func(ctx context.Context, users *userTable) (err error) {
			attempts++
			if err := users.Insert(ctx, id, newUser(id)); err != nil {
				return err
			}
			if _, err := users.Remove(ctx, id); err != nil {
				return err
			}
			added, err = users.Add(ctx, newUser)
			return err
		}))
		require.Equal(t, id+1, added)
		require.Equal(t, 1, attempts, "expected Add not to conflict with its own transaction")
	})
}

func TestRemovalInTransactionDoesNotConflictWithAdd(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		s := connect(t, remote.Options{}, addr)
		users := filledUsers(t, s, 10)
		other := openUsers(t, connect(t, remote.Options{}, addr), byEmail, byTeam)
		must(other.Add(t.Context(), newUser))
		attempts := 0
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			attempts++
			_, err := users.In(tx).Remove(ctx, 5)
			if attempts == 1 {
				must(other.Add(t.Context(), newUser))
			}
			return err
		}, users.Keys()...))
		require.Equal(t, 1, attempts)
	})
}
