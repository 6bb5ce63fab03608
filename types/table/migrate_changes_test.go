package table_test

import (
	"context"
	"iter"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// This file tests migrations whose tables are in use.

type contacts = table.Table[int64, contact]

func contactsAccepting(t *testing.T, s *store.Store, accept string) *contacts {
	t.Helper()
	c, err := table.OpenWith[int64](t.Context(), s, "contacts", table.Options[contact]{Accept: accept}, byName)
	require.NoError(t, err)
	return c
}

// wordOf returns the word for Options.Accept that an error of Migrate names.
func wordOf(t *testing.T, err error) string {
	t.Helper()
	require.ErrorIs(t, err, table.ErrSchema)
	word := regexp.MustCompile(`changes=[0-9a-f]{8}`).FindString(err.Error())
	require.NotEmpty(t, word, "expected a word in: %v", err)
	return word
}

// migrated returns a store with n users, and their finished copy.
func migrated(t *testing.T, n int64) (*store.Store, *users, *contacts) {
	t.Helper()
	s := newStore(t, store.Options{})
	u := open(t, s)
	fill(t, u, n)
	c := openContacts(t, s)
	require.NoError(t, table.Migrate(t.Context(), c, u, toContact))
	return s, u, c
}

// requireCopy checks that c has exactly the records of u.
func requireCopy(t *testing.T, c *contacts, u *users) {
	t.Helper()
	var want, got []types.Pair[int64, contact]
	for row, err := range u.Range(t.Context(), u.ByKey()) {
		require.NoError(t, err)
		id, converted, _ := toContact(row.Key, row.Value)
		want = append(want, types.Pair[int64, contact]{Key: id, Value: converted})
	}
	for row, err := range c.Range(t.Context(), c.ByKey()) {
		require.NoError(t, err)
		got = append(got, row)
	}
	require.Equal(t, want, got)
	require.Len(t, keys(t, c, byName), len(want))
}

// onKey returns toContact, which first calls f for the given key.
func onKey(key int64, f func()) func(int64, User) (int64, contact, error) {
	return func(id int64, u User) (int64, contact, error) {
		if id == key {
			f()
		}
		return toContact(id, u)
	}
}

// editSchema changes the stored schema of the table with the given keys, as another release would.
func editSchema(t *testing.T, s *store.Store, keys []string, edit func(*storage.Schema, types.Hash[string, string])) {
	t.Helper()
	fields := types.NewHash[string, string](s, keys[0])
	raw, _, err := fields.Get(t.Context(), storage.SchemaField)
	require.NoError(t, err)
	schema, err := storage.ParseSchema([]byte(raw))
	require.NoError(t, err)
	edit(schema, fields)
	require.NoError(t, errorOf(fields.Set(t.Context(), storage.SchemaField, string(schema.Encode()))))
}

func firstError[T any](seq iter.Seq2[T, error]) error {
	for _, err := range seq {
		return err
	}
	return nil
}

// usesOf returns each read and write of c that works on a snapshot and in a transaction too.
func usesOf(ctx context.Context, c *contacts) (reads, writes map[string]func() error) {
	keep := func(*contact) error { return nil }
	reads = map[string]func() error{
		"Get":            func() error { return errorOf2(c.Get(ctx, 1)) },
		"Get of a miss":  func() error { return errorOf2(c.Get(ctx, 300)) },
		"Len":            func() error { return errorOf(c.Len(ctx)) },
		"Count":          func() error { return errorOf(c.Count(ctx, byName)) },
		"First":          func() error { return errorOf2(c.First(ctx, c.ByKey())) },
		"First by index": func() error { return errorOf2(c.First(ctx, byName.Equal("N0001"))) },
		"Page":           func() error { return errorOf2(c.Page(ctx, c.ByKey().Offset(1000))) },
		"Values":         func() error { return errorOf(c.Values(ctx, c.ByKey())) },
		"Range":          func() error { return firstError(c.Range(ctx, c.ByKey())) },
		"TTL":            func() error { return errorOf2(c.TTL(ctx, 1)) },
	}
	writes = map[string]func() error{
		"Set":         func() error { return c.Set(ctx, 1, contact{}) },
		"Add":         func() error { return errorOf(c.Add(ctx, func(int64) contact { return contact{} })) },
		"Update":      func() error { return c.Update(ctx, 2, keep) },
		"Remove":      func() error { return errorOf(c.Remove(ctx, 300)) },
		"RemoveRange": func() error { return errorOf(c.RemoveRange(ctx, c.ByKey().To(1))) },
		"Expire":      func() error { return errorOf(c.Expire(ctx, 2, time.Hour)) },
		"ReserveIDs":  func() error { return c.ReserveIDs(ctx, 5000) },
	}
	return reads, writes
}

func TestUnfinishedCopyCannotBeUsed(t *testing.T) {
	ctx := t.Context()
	s, u, c := migrated(t, 300)
	reads, writes := usesOf(ctx, c)
	for name, read := range reads {
		require.NoError(t, read(), name) // the fast paths now know the finished copy
	}
	require.NoError(t, u.Set(ctx, 5, user(1000)))
	require.ErrorIs(t, table.Migrate(ctx, openContacts(t, s), u, failAt(300)), errRollback)

	requireRefused := func(uses map[string]func() error) {
		for name, use := range uses {
			require.ErrorIs(t, use(), table.ErrSchema, name)
			require.ErrorContains(t, use(), "a migration into the table has not finished", name)
		}
	}
	requireRefused(reads)
	requireRefused(writes)
	inSnapshot, _ := usesOf(ctx, c.At(newSnapshot(t, c)))
	requireRefused(inSnapshot)
	require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		reads, writes := usesOf(ctx, c.In(tx))
		requireRefused(reads)
		requireRefused(writes)
		return nil
	}, c.Keys()...))
	require.ErrorIs(t, firstError(c.Changes(ctx, nil)), table.ErrSchema)
	same := func(id int64, c contact) (int64, contact, error) { return id, c, nil }
	require.ErrorIs(t, table.Migrate(ctx, release(t, s, table.Options[contact]{}), c, same), table.ErrSchema)

	require.NoError(t, table.Migrate(ctx, c, u, toContact))
	requireCopy(t, c, u)
}

// The new table has no keys that the migration could replace, so only its schema tells the loop.
func TestChangesEndsWhenAMigrationStarts(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{})
	u := open(t, s)
	fill(t, u, 3)
	c := openContacts(t, s)
	changes := c.Changes(ctx, func(*contacts) error { return table.Migrate(ctx, c, u, toContact) })
	require.ErrorIs(t, firstError(changes), table.ErrSchema)
}

func TestMigrateCopiesWritesDuringTheCopy(t *testing.T) {
	ctx := t.Context()
	for name, change := range map[string]func(*users) error{
		"copied record": func(u *users) error { return u.Set(ctx, 1, user(1000)) },
		"removal":       func(u *users) error { return errorOf(u.Remove(ctx, 1)) },
		"new last key":  func(u *users) error { return u.Set(ctx, 1000, user(1000)) },
		"moved unique value": func(u *users) error {
			require.NoError(t, u.Set(ctx, 1, user(1000)))
			return u.Set(ctx, 600, user(1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t, store.Options{})
			u := open(t, s)
			fill(t, u, 600)
			c := openContacts(t, s)
			require.NoError(t, table.Migrate(ctx, c, u, onKey(300, func() { require.NoError(t, change(u)) })))
			requireCopy(t, c, u)
		})
	}
}

func TestMigrateEndsIfTheSourceKeepsChanging(t *testing.T) {
	testenv.Sequential(t)
	ctx := t.Context()
	for name, keyOf := range map[string]func(int64) int64{
		"replacements": func(int64) int64 { return 1 },
		"insertions":   func(id int64) int64 { return id },
	} {
		s := newStore(t, store.Options{})
		u := open(t, s)
		fill(t, u, 300)
		next := int64(300)
		convert := func(id int64, record User) (int64, contact, error) {
			next++
			require.NoError(t, u.Set(ctx, keyOf(next), user(next)))
			return toContact(id, record)
		}
		c := openContacts(t, s)
		err := table.Migrate(ctx, c, u, convert)
		require.ErrorIs(t, err, table.ErrSchema, name)
		require.ErrorContains(t, err, "keeps changing", name)
		require.ErrorIs(t, errorOf(c.Len(ctx)), table.ErrSchema, name)

		require.NoError(t, table.Migrate(ctx, contactsAccepting(t, s, "changes=all"), u, convert), name)
		require.GreaterOrEqual(t, len(keys(t, c, byName)), 300, name)
		require.NoError(t, table.Migrate(ctx, contactsAccepting(t, s, "changes=all"), u, neverConvert), name)
	}
}

func TestMigrateKeepsEveryWriteToTheNewTable(t *testing.T) {
	ctx := t.Context()
	_, names := usesOf(ctx, nil)
	for name := range names {
		s, u, c := migrated(t, 300)
		_, writes := usesOf(ctx, c)
		require.NoError(t, writes[name](), name)
		require.NoError(t, table.Migrate(ctx, c, u, neverConvert), name)

		require.NoError(t, u.Set(ctx, 301, user(301)))
		before := digest(t, s)
		wordOf(t, table.Migrate(ctx, c, u, neverConvert))
		require.Equal(t, before, digest(t, s), name)
	}
}

func TestWordGivesUpOnlyTheChangesSoFar(t *testing.T) {
	ctx := t.Context()
	s, u, c := migrated(t, 3)
	require.NoError(t, c.Set(ctx, 9, contact{}))
	fill(t, u, 4)
	first := wordOf(t, table.Migrate(ctx, c, u, neverConvert))
	fill(t, u, 5)
	second := wordOf(t, table.Migrate(ctx, contactsAccepting(t, s, first), u, neverConvert))
	require.NoError(t, table.Migrate(ctx, contactsAccepting(t, s, second), u, neverConvert))
	require.NoError(t, table.Migrate(ctx, c, u, neverConvert), "expected the word to be needed only once")

	fill(t, u, 6)
	wordOf(t, table.Migrate(ctx, contactsAccepting(t, s, first+" "+second), u, neverConvert))
	require.NoError(t, table.Migrate(ctx, contactsAccepting(t, s, "changes=all"), u, neverConvert))
	require.Equal(t, []int64{1, 2, 3, 9}, keys(t, c, c.ByKey()))
}

func TestExpiryAndMaintenanceAreNoChanges(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		ctx := t.Context()
		u := open(t, s)
		fill(t, u, 600)
		for id := int64(1); id <= 600; id++ {
			require.NoError(t, errorOf(u.Expire(ctx, id, time.Duration(id)*time.Minute)))
		}
		c := openContacts(t, s)
		require.Error(t, table.Migrate(ctx, c, u, failAt(600)))
		pass(10 * time.Minute)
		require.NoError(t, table.Migrate(ctx, c, u, failAt(100)), "expected the copy to resume")

		pass(400 * time.Minute)
		open(t, s, table.NewIndex("name", func(u User) string { return u.Name }))
		require.NoError(t, errorOf(table.Open[int64](ctx, s, "contacts",
			table.NewIndex("email", func(c contact) string { return c.Email }))))
		require.NoError(t, table.Migrate(ctx, c, u, neverConvert))

		// The record that expires next counts like any other.
		require.NoError(t, u.Update(ctx, 411, func(record *User) error {
			*record = user(1000)
			return nil
		}))
		require.NoError(t, table.Migrate(ctx, c, u, toContact))
		requireCopy(t, c, u)

		require.NoError(t, c.Set(ctx, 1, contact{}))
		require.NoError(t, errorOf(u.Remove(ctx, 500)))
		word := wordOf(t, table.Migrate(ctx, c, u, neverConvert))
		pass(10 * time.Minute)
		require.NoError(t, table.Migrate(ctx, contactsAccepting(t, s, word), u, neverConvert))

		require.NoError(t, u.Drop(ctx))
		pass(600 * time.Minute)
		require.NoError(t, table.Migrate(ctx, c, u, neverConvert))
		editSchema(t, s, c.Keys(), func(s *storage.Schema, fields types.Hash[string, string]) {
			progress, _, err := fields.Get(ctx, string(storage.ProgressField(s.Migration.Section)))
			require.NoError(t, err)
			require.Len(t, progress, 16, "expected the digest to forget the expired records")
		})
	})
}

func TestEmptySourceIsCheckedAgain(t *testing.T) {
	ctx := t.Context()
	_, u, c := migrated(t, 0)
	require.NoError(t, u.ReserveIDs(ctx, 10))
	require.NoError(t, table.Migrate(ctx, c, u, neverConvert))
	fill(t, u, 2)
	require.NoError(t, table.Migrate(ctx, c, u, toContact))
	requireCopy(t, c, u)

	require.NoError(t, u.ReserveIDs(ctx, 20))
	require.NoError(t, table.Migrate(ctx, c, u, neverConvert))
	id, err := c.Add(ctx, func(int64) contact { return contact{} })
	require.NoError(t, err)
	require.EqualValues(t, 21, id)
}

func TestMigrateNeverDiscardsTheOnlyCopy(t *testing.T) {
	ctx := t.Context()
	for name, remove := range map[string]func(*users, *contacts){
		"Drop": func(u *users, _ *contacts) { require.NoError(t, u.Drop(ctx)) },
		"RemoveRange": func(u *users, c *contacts) {
			require.NoError(t, errorOf(u.RemoveRange(ctx, u.ByKey())))
			require.NoError(t, table.Migrate(ctx, c, u, neverConvert))
		},
	} {
		_, u, c := migrated(t, 2)
		remove(u, c)
		for id := int64(7); id <= 9; id++ {
			require.NoError(t, u.Set(ctx, id, user(id)))
			wordOf(t, table.Migrate(ctx, c, u, toContact))
		}
		require.Equal(t, []int64{1, 2}, keys(t, c, byName), name)
	}
}

func TestResumedMigrationDoesNotMixStates(t *testing.T) {
	refill := func(t *testing.T, u *users) {
		for id := int64(1); id <= 300; id++ {
			require.NoError(t, u.Set(t.Context(), id, user(1000+id)))
		}
	}
	for name, next := range map[string]func(*testing.T, *users) *users{
		"reloaded": func(t *testing.T, u *users) *users {
			require.NoError(t, u.Drop(t.Context()))
			refill(t, u)
			return u
		},
		"snapshot": func(t *testing.T, u *users) *users {
			require.NoError(t, errorOf(u.RemoveRange(t.Context(), u.ByKey().To(100))))
			return u.At(newSnapshot(t, u))
		},
		"another store, read-only": func(t *testing.T, _ *users) *users {
			dir := t.TempDir()
			s, err := store.Open(dir, store.Options{})
			require.NoError(t, err)
			refill(t, open(t, s))
			require.NoError(t, s.Close())
			readOnly, err := store.OpenReadOnly(t.Context(), dir, store.Options{})
			require.NoError(t, err)
			t.Cleanup(func() { _ = readOnly.Close() })
			return open(t, readOnly)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t, store.Options{})
			u := open(t, s)
			fill(t, u, 300)
			c := openContacts(t, s)
			require.Error(t, table.Migrate(t.Context(), c, u.At(newSnapshot(t, u)), failAt(300)))
			u = next(t, u)
			require.NoError(t, table.Migrate(t.Context(), c, u, toContact))
			requireCopy(t, c, u)
		})
	}
}

// A record that is changed and changed back leaves the source as it was, but not the copy.
func TestMigrateNoticesAChangeThatWasUndone(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{})
	u := open(t, s)
	fill(t, u, 300)
	c := openContacts(t, s)
	calls := 0
	require.NoError(t, table.Migrate(ctx, c, u, func(id int64, record User) (int64, contact, error) {
		calls++
		switch calls {
		case 1:
			require.NoError(t, u.Set(ctx, 300, user(1000)))
		case 300:
			require.NoError(t, u.Set(ctx, 300, user(300)))
		}
		return toContact(id, record)
	}))
	requireCopy(t, c, u)
}

func TestChainOfMigrations(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{})
	first := open(t, s)
	fill(t, first, 3)
	second := openContacts(t, s)
	third, err := table.Open[int64, string](ctx, s, "names")
	require.NoError(t, err)
	toName := func(id int64, c contact) (int64, string, error) { return id, c.Name, nil }
	migrateAll := func() error {
		require.NoError(t, table.Migrate(ctx, second, first, toContact))
		return table.Migrate(ctx, third, second, toName)
	}

	require.NoError(t, table.Migrate(ctx, third, second, toName), "this release lacks the first migration")
	require.NoError(t, migrateAll())
	require.Equal(t, []int64{1, 2, 3}, keys(t, third, third.ByKey()))
	require.NoError(t, errorOf(first.Remove(ctx, 1)))
	require.NoError(t, migrateAll())
	require.Equal(t, []int64{2, 3}, keys(t, third, third.ByKey()))

	// If the tables are dropped in the wrong order, the second comes back without its own writes.
	require.NoError(t, second.Set(ctx, 9, contact{}))
	require.NoError(t, migrateAll())
	require.NoError(t, second.Drop(ctx))
	wordOf(t, migrateAll())
	require.NoError(t, first.Drop(ctx))
	require.NoError(t, second.Drop(ctx))
	require.NoError(t, migrateAll())
	require.Equal(t, []int64{2, 3, 9}, keys(t, third, third.ByKey()))
}

// Release e8c63f24 has stored no digest, so the mark that it has left in the source decides.
func TestMigrationFinishedByAnEarlierRelease(t *testing.T) {
	ctx := t.Context()
	for name, test := range map[string]struct {
		mark      storage.Copy
		snapshot  bool
		isChanged bool
	}{
		"unchanged":             {mark: storage.Copy{Started: true, Name: "contacts"}},
		"written to":            {mark: storage.Copy{Started: true, Outdated: true, Name: "contacts"}, isChanged: true},
		"created later":         {isChanged: true},
		"migrated into later":   {mark: storage.NewCopy(1), isChanged: true},
		"could never be marked": {snapshot: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, u, c := migrated(t, 3)
			editSchema(t, s, u.Keys(), func(s *storage.Schema, _ types.Hash[string, string]) { s.Copy = test.mark })
			editSchema(t, s, c.Keys(), func(s *storage.Schema, fields types.Hash[string, string]) {
				s.Copy = storage.Copy{}
				require.NoError(t, errorOf(fields.Remove(ctx, string(storage.ProgressField(s.Migration.Section)))))
			})
			source := u
			if test.snapshot {
				source = u.At(newSnapshot(t, u))
			}
			err := table.Migrate(ctx, c, source, neverConvert)
			if test.isChanged {
				err = table.Migrate(ctx, contactsAccepting(t, s, wordOf(t, err)), u, neverConvert)
			}
			require.NoError(t, err)

			// The mark that a later migration gives the copy must not make it look unwritten.
			same := func(id int64, c contact) (int64, contact, error) { return id, c, nil }
			require.NoError(t, table.Migrate(ctx, release(t, s, table.Options[contact]{}), c, same))
			fill(t, u, 4)
			wordOf(t, table.Migrate(ctx, c, u, neverConvert))
		})
	}
}

func TestMigrationInterruptedInAnEarlierRelease(t *testing.T) {
	ctx := t.Context()
	for _, mark := range []storage.Copy{{}, {Started: true, Outdated: true, Name: "contacts"}} {
		s := newStore(t, store.Options{})
		u := open(t, s)
		fill(t, u, 300)
		c := openContacts(t, s)
		require.Error(t, table.Migrate(ctx, c, u, failAt(300)))
		require.NoError(t, u.Set(ctx, 1, user(1000)))
		editSchema(t, s, u.Keys(), func(s *storage.Schema, _ types.Hash[string, string]) { s.Copy = mark })
		editSchema(t, s, c.Keys(), func(s *storage.Schema, fields types.Hash[string, string]) {
			position := storage.AppendMember(nil, nil, []byte("\x82\x01\x00")) // of the key 256
			require.NoError(t, errorOf(fields.Set(ctx, string(storage.ProgressField(s.Migration.Section)), string(position))))
		})
		require.NoError(t, table.Migrate(ctx, c, u, toContact))
		requireCopy(t, c, u)
	}
}

// A process may drop the source because its Migrate has returned nil, while another one has begun to copy it again.
func TestSourceCannotBeDroppedWhileItIsCopiedAgain(t *testing.T) {
	ctx := t.Context()
	s, u, c := migrated(t, 600)
	requireRefused := func() {
		err := u.Drop(ctx)
		require.ErrorIs(t, err, table.ErrSchema)
		require.ErrorContains(t, err, "Migrate")
	}
	require.NoError(t, u.Set(ctx, 1, user(1000)))
	require.NoError(t, table.Migrate(ctx, c, u, onKey(300, requireRefused)))
	requireCopy(t, c, u)

	require.NoError(t, u.Set(ctx, 1, user(1001)))
	require.ErrorIs(t, table.Migrate(ctx, c, u.At(newSnapshot(t, u)), failAt(300)), errRollback)
	require.NoError(t, open(t, s, byTeam).Set(ctx, 600, user(1002)))
	requireRefused()
	require.NoError(t, table.Migrate(ctx, c, u, toContact))
	requireCopy(t, c, u)
	require.NoError(t, u.Drop(ctx))
	require.Len(t, keys(t, c, byName), 600)
}

func TestSourceOfAnAbandonedCopyCanBeDroppedOnceItIsEmpty(t *testing.T) {
	ctx := t.Context()
	_, u, c := migrated(t, 3)
	fill(t, u, 4)
	require.ErrorIs(t, table.Migrate(ctx, c, u, failAt(4)), errRollback)
	require.NoError(t, c.Drop(ctx))
	require.ErrorContains(t, u.Drop(ctx), "RemoveRange")
	require.NoError(t, errorOf(u.RemoveRange(ctx, u.ByKey())))
	require.NoError(t, u.Drop(ctx))
}
