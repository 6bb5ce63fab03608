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
		{"Set", perRecord, func(a *account) error { return accounts.Set(ctx, a.ID, *a) }},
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
