package compat

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types/table"
)

// The record types before and after the stored migrations. They are never changed to fit a later version.
type (
	oldAccount struct {
		Owner string
		Fax   string `msgpack:",omitempty"` // no record has it, so only the type's description shows it
	}
	account struct{ Email string }
)

var byAccountEmail = table.NewIndex("email", func(a account) string { return a.Email }).Unique()

const (
	accountCount  = 1500
	failedAccount = 1100 // the key at which the interrupted migration has stopped, after several batches
)

// TestStoredMigrations continues the migrations of each released version, and compares types with its descriptions.
func TestStoredMigrations(t *testing.T) {
	useSamples(t, samples(t, "migrations.backup", migrationsSample), map[string]func(formats, *testing.T){
		"finished":          formats.useFinishedMigration,
		"interrupted":       formats.useInterruptedMigration,
		"type descriptions": formats.useTypeDescriptions,
	})
}

// migrationsSample returns a backup with a finished and an interrupted migration.
func migrationsSample(t *testing.T) []byte {
	f := newFormats(t)
	for _, name := range []string{"finished", "interrupted"} {
		from, to := f.openMigration(t, name)
		for range accountCount {
			_, err := from.Add(t.Context(), func(id int64) oldAccount { return oldAccount{Owner: fmt.Sprint("user", id)} })
			require.NoError(t, err)
		}
		err := table.Migrate(t.Context(), to, from, func(id int64, old oldAccount) (int64, account, error) {
			if name == "interrupted" && id == failedAccount {
				return 0, account{}, errors.New("interrupted")
			}
			return convertAccount(id, old)
		})
		require.Equal(t, name == "interrupted", err != nil, "%v", err)
	}
	return f.backup(t)
}

func convertAccount(id int64, old oldAccount) (int64, account, error) {
	return id, account{Email: old.Owner + "@example.com"}, nil
}

func (f formats) openMigration(t *testing.T, name string) (*table.Table[int64, oldAccount], *table.Table[int64, account]) {
	from, err := table.Open[int64, oldAccount](t.Context(), f.store, name)
	require.NoError(t, err)
	to, err := table.Open[int64](t.Context(), f.store, name+".2", byAccountEmail)
	require.NoError(t, err)
	return from, to
}

// finishMigration calls Migrate, checks the new table, and returns the keys that were converted.
func finishMigration(t *testing.T, from *table.Table[int64, oldAccount], to *table.Table[int64, account]) []int64 {
	var converted []int64
	err := table.Migrate(t.Context(), to, from, func(id int64, old oldAccount) (int64, account, error) {
		converted = append(converted, id)
		return convertAccount(id, old)
	})
	require.NoError(t, err)

	want := map[int64]account{}
	for id := int64(1); id <= accountCount; id++ {
		want[id] = account{Email: fmt.Sprint("user", id, "@example.com")}
	}
	got := map[int64]account{}
	for row, err := range to.Range(t.Context(), byAccountEmail) {
		require.NoError(t, err)
		got[row.Key] = row.Value
	}
	require.Equal(t, want, got)

	id, err := to.Add(t.Context(), func(int64) account { return account{} })
	require.NoError(t, err)
	require.EqualValues(t, accountCount+1, id, "expected the counter of the old table")
	return converted
}

func (f formats) useFinishedMigration(t *testing.T) {
	from, to := f.openMigration(t, "finished")
	require.Empty(t, finishMigration(t, from, to))
}

func (f formats) useInterruptedMigration(t *testing.T) {
	from, to := f.openMigration(t, "interrupted")
	require.ErrorIs(t, to.Set(t.Context(), 1, account{}), table.ErrSchema, "expected the migration to be unfinished")

	converted := finishMigration(t, from, to)
	require.Contains(t, converted, int64(failedAccount))
	require.NotContains(t, converted, int64(1), "expected the migration to continue from its stored progress")
}

func (f formats) useTypeDescriptions(t *testing.T) {
	type withoutFax struct{ Owner string }
	_, err := table.Open[int64, withoutFax](t.Context(), f.store, "finished")
	require.ErrorIs(t, err, table.ErrSchema)
	require.ErrorContains(t, err, "Fax")

	_, err = table.Open[int64, oldAccount](t.Context(), f.store, "finished")
	require.NoError(t, err)
}
