package table_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table"
)

// An account is the record of the benchmarks. Package internal/bench compares the same calls with other libraries.
type account struct {
	ID, Email, Owner, Name string
	Created                int64
}

type ownerTime struct {
	owner   string
	created int64
}

var (
	accountEmails = table.NewIndex("email", func(a account) string { return a.Email }).Unique()
	accountOwners = table.NewIndex("owner", func(a account) ownerTime { return ownerTime{a.Owner, a.Created} })
)

func newAccount(i int) account {
	h := uint32(i) * 2654435761
	return account{
		ID:      fmt.Sprintf("%08x%08x", h, i),
		Email:   fmt.Sprintf("u%08x@example.com", h),
		Owner:   fmt.Sprintf("team%04d", h%1000),
		Name:    "Ada Example",
		Created: 1.8e18 + int64(i),
	}
}

// A frequentCall is a call on a stored account, with the number of allocations that it may make.
type frequentCall struct {
	name   string
	allocs float64
	call   func(a *account) error
}

// frequentCalls fills a table with n accounts, and returns them with the calls on that table.
func frequentCalls(t testing.TB, n int) ([]account, []frequentCall) {
	ctx := t.Context()
	accounts, err := table.Open[string, account](ctx, newStore(t, store.Options{}), "accounts", accountEmails, accountOwners)
	require.NoError(t, err)
	all := make([]account, n)
	for i := range all {
		all[i] = newAccount(i)
		require.NoError(t, accounts.Insert(ctx, all[i].ID, all[i]))
	}

	const perRecord = 1 // its strings, and those of its key, share one allocation
	return all, []frequentCall{
		{"Get", perRecord, func(a *account) error {
			_, _, err := accounts.Get(ctx, a.ID)
			return err
		}},
		{"First", perRecord + 2, func(a *account) error { // also the bounds and the query
			_, _, err := accounts.First(ctx, accountEmails.Equal(a.Email))
			return err
		}},
		{"Range", 10*perRecord + 6, func(a *account) (err error) {
			for _, err = range accounts.Range(ctx, accountOwners.Prefix(a.Owner).Limit(10)) {
				if err != nil {
					break
				}
			}
			return err
		}},
		{"ValuesAtOffset", 10*perRecord + 12, func(*account) error {
			_, err := accounts.Values(ctx, accountEmails.Offset(n/2).Limit(10))
			return err
		}},
		{"GetInNewSnapshot", perRecord + 13, func(a *account) error {
			snap, err := table.NewSnapshot(ctx, accounts)
			if err == nil {
				_, _, err = accounts.At(snap).Get(ctx, a.ID)
			}
			snap.Close()
			return err
		}},
		{"Set", perRecord, func(a *account) error { return accounts.Set(ctx, a.ID, *a) }},
		{"Update", 2*perRecord + 1, func(a *account) error { // also the record that the function gets
			return accounts.Update(ctx, a.ID, func(*account) error { return nil })
		}},
		{"RemoveAndInsert", perRecord, func(a *account) error {
			if _, err := accounts.Remove(ctx, a.ID); err != nil {
				return err
			}
			return accounts.Insert(ctx, a.ID, *a)
		}},
	}
}

func TestAllocations(t *testing.T) {
	if testenv.Race(true, false) {
		t.Skip("the race detector makes sync.Pool drop items")
	}
	all, calls := frequentCalls(t, 10_000)
	for _, c := range calls {
		var err error
		allocs := testing.AllocsPerRun(100, func() { err = c.call(&all[7]) })
		require.NoError(t, err, c.name)
		require.LessOrEqual(t, allocs, c.allocs, c.name)
	}
}

func BenchmarkTable(b *testing.B) {
	all, calls := frequentCalls(b, testenv.Short(100_000, 1000))
	for _, c := range calls {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for i := uint32(0); b.Loop(); i++ {
				if err := c.call(&all[i*2654435761%uint32(len(all))]); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkHistory compares calls with and without a snapshot, since which a tenth of the records have changed.
func BenchmarkHistory(b *testing.B) {
	ctx := b.Context()
	n := testenv.Short(100_000, 1000)
	accounts, err := table.Open[int64, account](ctx, newStore(b, store.Options{}), "accounts", accountOwners)
	require.NoError(b, err)
	version := 0
	set := func(key int) {
		version++
		if err := accounts.Set(ctx, int64(key), newAccount(version)); err != nil {
			b.Fatal(err)
		}
	}
	for key := range n {
		set(key)
	}
	snap, err := table.NewSnapshot(ctx, accounts)
	require.NoError(b, err)
	for key := 0; key < n; key += 10 {
		set(key)
	}

	scan := func(t *table.Table[int64, account]) func(*testing.B) {
		return func(b *testing.B) {
			for b.Loop() {
				for _, err := range t.Range(ctx, accountOwners) {
					if err != nil {
						b.Fatal(err)
					}
				}
			}
		}
	}
	b.Run("Scan/current", scan(accounts))
	b.Run("Scan/snapshot", scan(accounts.At(snap)))
	snap.Close()

	b.Run("Set/alone", func(b *testing.B) {
		for b.Loop() {
			set(version % n)
		}
	})
	b.Run("Set/snapshot", func(b *testing.B) {
		var snap *table.Snapshot
		for i := 0; b.Loop(); i++ {
			if i%10_000 == 0 { // stay within the budget
				snap.Close()
				snap, err = table.NewSnapshot(ctx, accounts)
				require.NoError(b, err)
			}
			set(version % n)
		}
		snap.Close()
	})
}

// BenchmarkOldSnapshot reads 20 records of a snapshot, after many writes in front of them.
func BenchmarkOldSnapshot(b *testing.B) {
	ctx := b.Context()
	n := int64(testenv.Short(100_000, 1000))
	writes := []struct {
		name  string
		write func(t *table.Table[int64, account], i int64) error
	}{
		{"updates", func(t *table.Table[int64, account], i int64) error { return t.Set(ctx, i, newAccount(int(n+i))) }},
		{"inserts", func(t *table.Table[int64, account], i int64) error { return t.Insert(ctx, -1-i, newAccount(int(n+i))) }},
		{"removals", func(t *table.Table[int64, account], i int64) error {
			_, err := t.Remove(ctx, i)
			return err
		}},
	}
	for _, w := range writes {
		b.Run(w.name, func(b *testing.B) {
			accounts, err := table.Open[int64, account](ctx, newStore(b, store.Options{}), "accounts", accountOwners)
			require.NoError(b, err)
			for key := range n + 100 {
				require.NoError(b, accounts.Set(ctx, key, newAccount(int(key))))
			}
			snap, err := table.NewSnapshot(ctx, accounts)
			require.NoError(b, err)
			defer snap.Close()
			for i := range n {
				require.NoError(b, w.write(accounts, i))
			}

			old := accounts.At(snap)
			values := func(q table.Query) func(*testing.B) {
				return func(b *testing.B) {
					for b.Loop() {
						if list, err := old.Values(ctx, q); len(list) != 20 {
							b.Fatal(len(list), err)
						}
					}
				}
			}
			b.Run("Values", values(old.ByKey().From(0).Limit(20)))
			b.Run("Offset", values(old.ByKey().Offset(60).Limit(20)))
			b.Run("Count", func(b *testing.B) {
				for b.Loop() {
					if count, err := old.Count(ctx, old.ByKey().From(0).To(19)); count != 20 {
						b.Fatal(count, err)
					}
				}
			})
		})
	}
}
