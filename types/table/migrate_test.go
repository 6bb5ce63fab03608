package table_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// A contact is a User after a migration.
type contact struct{ Name, Email string }

var byName = table.NewIndex("name", func(c contact) string { return c.Name }).Unique()

func openContacts(t *testing.T, s *store.Store) *table.Table[int64, contact] {
	t.Helper()
	contacts, err := table.Open[int64, contact](t.Context(), s, "contacts", byName)
	require.NoError(t, err)
	return contacts
}

func toContact(id int64, u User) (int64, contact, error) {
	return id, contact{strings.ToUpper(u.Name), u.Email}, nil
}

// failAt returns toContact with an error for one key.
func failAt(failing int64) func(int64, User) (int64, contact, error) {
	return func(id int64, u User) (int64, contact, error) {
		if id == failing {
			return 0, contact{}, errRollback
		}
		return toContact(id, u)
	}
}

func neverConvert(int64, User) (int64, contact, error) {
	return 0, contact{}, errors.New("the migration has run again")
}

func TestMigrateCopiesRecordsTTLsAndTheCounter(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		ctx := t.Context()
		u := open(t, s)
		fill(t, u, 600)
		require.NoError(t, u.ReserveIDs(ctx, 700))
		require.NoError(t, errorOf(u.Expire(ctx, 2, time.Hour)))
		require.NoError(t, errorOf(u.Expire(ctx, 3, time.Millisecond)))
		pass(time.Millisecond)

		contacts := openContacts(t, s)
		require.NoError(t, table.Migrate(ctx, contacts, u, failAt(3)))
		require.Len(t, keys(t, contacts, byName), 599)
		require.Equal(t, contact{"N0001", "0001@example.com"}, get(t, contacts))
		ttl, _, err := contacts.TTL(ctx, 2)
		require.NoError(t, err)
		require.Equal(t, time.Hour-time.Millisecond, ttl)
		id, err := contacts.Add(ctx, func(int64) contact { return contact{} })
		require.NoError(t, err)
		require.EqualValues(t, 701, id)
		require.Len(t, keys(t, u, u.ByKey()), 599, "the source must stay")
	})
}

func TestMigrateChangesTheKeyTypeAndTheStore(t *testing.T) {
	u := open(t, newStore(t, store.Options{}))
	fill(t, u, 300)
	ids, err := table.Open[string, int64](t.Context(), newStore(t, store.Options{}), "users")
	require.NoError(t, err)
	swap := func(id int64, u User) (string, int64, error) { return u.Email, id, nil }
	require.NoError(t, table.Migrate(t.Context(), ids, u.At(newSnapshot(t, u)), swap))
	require.Equal(t, []string{user(300).Email}, keys(t, ids, ids.ByKey().Offset(299)))
}

func TestMigrationOfAnUnchangedTableDoesNotRunAgain(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{})
	u := open(t, s)
	fill(t, u, 3)
	contacts := openContacts(t, s)
	require.NoError(t, table.Migrate(ctx, contacts, u, toContact))

	require.NoError(t, errorOf(contacts.RemoveRange(ctx, contacts.ByKey())))
	dropped, err := contacts.DropIndex(ctx, "")
	require.NoError(t, err)
	require.False(t, dropped)
	forgetTypes(t, s, contacts.Keys())
	require.NoError(t, errorOf(s.Delete(ctx, contacts.Keys()[1])))
	require.NoError(t, table.Migrate(ctx, openContacts(t, s), u, neverConvert))

	require.NoError(t, contacts.Drop(ctx))
	require.NoError(t, table.Migrate(ctx, contacts, u, toContact))
	require.NoError(t, u.Drop(ctx))
	require.NoError(t, table.Migrate(ctx, contacts, open(t, s), neverConvert))
	require.Len(t, keys(t, contacts, byName), 3)
}

func TestMigrationResumesAfterAnError(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{})
	u := open(t, s)
	fill(t, u, 600)
	contacts := openContacts(t, s)
	err := table.Migrate(ctx, contacts, u, failAt(300))
	require.ErrorIs(t, err, errRollback)
	requireBadRecords(t, err, 300)

	// The progress survives an older version's change of the schema, and a rebuild of the sorted set.
	forgetTypes(t, s, contacts.Keys())
	require.NoError(t, errorOf(s.Delete(ctx, contacts.Keys()[1])))
	require.NoError(t, table.Migrate(ctx, openContacts(t, s), u, failAt(1)))
	require.Len(t, keys(t, contacts, byName), 600)
}

func TestMigrationStartsOverIfTheSourceHasChanged(t *testing.T) {
	ctx := t.Context()
	for name, change := range map[string]func(*users) error{
		"Set":         func(u *users) error { return u.Set(ctx, 1, user(1000)) },
		"Remove":      func(u *users) error { return errorOf(u.Remove(ctx, 1)) },
		"RemoveRange": func(u *users) error { return errorOf(u.RemoveRange(ctx, u.ByKey().To(1))) },
		"Expire":      func(u *users) error { return errorOf(u.Expire(ctx, 1, time.Hour)) },
	} {
		s, warnings := newLoggedStore(t)
		u := open(t, s)
		fill(t, u, 300)
		contacts := openContacts(t, s)
		require.Error(t, table.Migrate(ctx, contacts, u, failAt(300)))
		require.NoError(t, change(u))

		converted := 0
		require.NoError(t, table.Migrate(ctx, contacts, u, func(id int64, record User) (int64, contact, error) {
			converted++
			return toContact(id, record)
		}))
		require.Len(t, keys(t, u, u.ByKey()), converted, name)
		require.Equal(t, keys(t, u, u.ByKey()), keys(t, contacts, contacts.ByKey()), name)
		require.Empty(t, warnings(), name)
	}
}

func TestMigrationDoesNotFinishWithoutItsSource(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{})
	u := open(t, s)
	fill(t, u, 300)
	contacts := openContacts(t, s)
	require.Error(t, table.Migrate(ctx, contacts, u, failAt(300)))
	require.NoError(t, u.Drop(ctx))
	err := table.Migrate(ctx, contacts, u, toContact)
	require.ErrorContains(t, err, "dropped before all its records had been copied")
	fill(t, u, 1)
	require.ErrorContains(t, table.Migrate(ctx, contacts, u, toContact), "may have been dropped and created again")

	require.NoError(t, u.Drop(ctx))
	require.NoError(t, table.Migrate(ctx, contactsAccepting(t, s, wordOf(t, err)), u, neverConvert))
	require.Len(t, keys(t, contacts, byName), 256, "expected the part that had been copied")
}

func TestMigrationOfNothingKeepsTheRecordsOfTheNewTable(t *testing.T) {
	s := newStore(t, store.Options{})
	contacts := openContacts(t, s)
	require.NoError(t, contacts.Set(t.Context(), 1, contact{}))
	require.NoError(t, table.Migrate(t.Context(), contacts, open(t, s), neverConvert))
	require.NoError(t, contacts.Set(t.Context(), 2, contact{Name: "ada"}))
	require.Equal(t, []int64{1, 2}, keys(t, contacts, byName))
}

func TestMigrationLeavesNoMembersOfItsOwn(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{})
	u := open(t, s)
	fill(t, u, 300)
	require.NoError(t, errorOf(u.Expire(ctx, 1, time.Hour)))
	contacts := openContacts(t, s)
	require.Error(t, table.Migrate(ctx, contacts, u, failAt(300)))
	require.NoError(t, table.Migrate(ctx, contacts, u, toContact))
	members, err := types.NewZSet[string](s, contacts.Keys()[1]).Len(ctx)
	require.NoError(t, err)
	require.EqualValues(t, 1+1+2*300, members, "expected the marker, a TTL, and a key and an entry for each record")
}

func TestMigrationYieldsToAnotherProcess(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{})
	u := open(t, s)
	fill(t, u, 600)
	contacts := openContacts(t, s)
	require.NoError(t, table.Migrate(ctx, contacts, u, func(id int64, record User) (int64, contact, error) {
		switch id {
		case 100:
			require.Error(t, table.Migrate(ctx, openContacts(t, s), u, failAt(300)))
		case 400:
			require.NoError(t, table.Migrate(ctx, openContacts(t, s), u, toContact))
			require.NoError(t, errorOf(contacts.Remove(ctx, 400)))
		}
		return toContact(id, record)
	}))
	require.Len(t, keys(t, contacts, byName), 599)
}

func TestMigrateNamesTheRecordThatStopsIt(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{Logger: discardLogger})
	u := open(t, s)
	fill(t, u, 300)
	contacts := openContacts(t, s)
	for _, id := range []int64{7, 290} { // in the batch of the other record, and in a later one
		for _, collide := range []func(*int64, *User){
			func(key *int64, _ *User) { *key = 1 },
			func(_ *int64, record *User) { *record = user(1) },
		} {
			err := table.Migrate(ctx, contacts, u, func(key int64, record User) (int64, contact, error) {
				if key == id {
					collide(&key, &record)
				}
				return toContact(key, record)
			})
			require.ErrorIs(t, err, table.ErrDuplicate)
			requireBadRecords(t, err, id)
		}
	}
	spoil(t, s, 0, 295)
	requireBadRecords(t, table.Migrate(ctx, contacts, u, toContact), 295)
}

func TestMigrateRejectsAnUnsuitableTable(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{})
	u := open(t, s)
	fill(t, u, 3)
	same := func(id int64, u User) (int64, User, error) { return id, u, nil }
	require.ErrorIs(t, table.Migrate(ctx, open(t, s), u, same), store.ErrOptions)
	require.ErrorIs(t, table.Migrate(ctx, nil, u, same), store.ErrOptions)

	contacts := openContacts(t, s)
	require.NoError(t, contacts.Set(ctx, 9, contact{}))
	before := digest(t, s)
	require.ErrorIs(t, table.Migrate(ctx, contacts, u, toContact), table.ErrSchema)
	require.Equal(t, before, digest(t, s))

	require.NoError(t, contacts.Drop(ctx))
	require.NoError(t, table.Migrate(ctx, contacts, u, toContact))
	require.ErrorIs(t, table.Migrate(ctx, contacts, release(t, s, table.Options[User]{}), toContact), table.ErrSchema)
}

func TestMigrationBesideALongViewMarksItsSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		u := open(t, s)
		fill(t, u, 3)
		contacts := openContacts(t, s)
		viewed := make(chan error)
		go func() {
			viewed <- s.View(t.Context(), func(context.Context, *store.Tx) error {
				<-time.After(1500 * time.Millisecond)
				return nil
			}, u.Keys()...)
		}()
		synctest.Wait()
		require.NoError(t, table.Migrate(t.Context(), contacts, u, toContact))
		require.NoError(t, <-viewed)
		require.NoError(t, errorOf(u.Remove(t.Context(), 1)))
		require.NoError(t, table.Migrate(t.Context(), contacts, u, toContact))
		require.Equal(t, []int64{2, 3}, keys(t, contacts, byName))
	})
}

func TestReadOnlyStoreAcceptsAFinishedMigration(t *testing.T) {
	dir := t.TempDir()
	s, err := store.Open(dir, store.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	migrateCopy := func() error {
		copied, err := store.OpenReadOnly(t.Context(), dir, store.Options{})
		require.NoError(t, err)
		defer func() { _ = copied.Close() }()
		return table.Migrate(t.Context(), openContacts(t, copied), open(t, copied), neverConvert)
	}
	fill(t, open(t, s), 3)
	require.ErrorIs(t, migrateCopy(), store.ErrReadOnly)
	require.NoError(t, table.Migrate(t.Context(), openContacts(t, s), open(t, s), toContact))
	require.NoError(t, migrateCopy())
}
