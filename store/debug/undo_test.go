package debug

import (
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/table/untyped"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table"
)

// A removalTest has a page that has removed customer 1.
type removalTest struct {
	store     *store.Store
	customers *table.Table[int, customer]
	h         http.Handler
	link      string // of the record
	undo      string // the body of the form
}

const removedJSON = `{ "Email": "c1@x", "Age": 1001, "Tags": [ "a" ] }`

func runRemovalTest(t *testing.T, ttl time.Duration, test func(t *testing.T, r removalTest)) {
	synctest.Test(t, func(t *testing.T) {
		r := removalTest{store: newStore(t, store.Options{Logger: slog.New(slog.DiscardHandler)})}
		r.customers = addCustomers(t, r.store, 2)
		if ttl > 0 {
			must(r.customers.Expire(t.Context(), 1, ttl))
		}
		r.h = loggedIn(newHandler(t, r.store, manageTables))
		r.link = customerLink(t, r.h, "1")
		page := get(t, r.h, r.link)
		require.Contains(t, page, "for 60 minutes, unless the program restarts, later removals exceed 16 MiB")
		require.Equal(t, ttl > 0, strings.Contains(plain(page), "cannot do so after the record's TTL"))
		r.undo = formOf(t, follow(t, r.h, r.link, formOf(t, page, "Remove this")), "Undo")
		test(t, r)
	})
}

func (r removalTest) requireRestores(t *testing.T) {
	t.Helper()
	page := submit(t, r.h, r.link, r.undo)
	require.Contains(t, page, "The record was restored.")
	require.NotContains(t, page, "The removed record")
	require.Len(t, must(r.customers.Values(t.Context(), byEmail.Equal("c1@x"))), 1)
}

func (r removalTest) requireRefuses(t *testing.T, reason string) (page string) {
	t.Helper()
	page = submit(t, r.h, r.link, r.undo)
	require.Regexp(t, `Nothing was changed\. [^.]*`+reason, page)
	require.Contains(t, page, removedJSON)
	return page
}

func TestUndoSurvivesOtherActions(t *testing.T) {
	testenv.Sequential(t)
	runRemovalTest(t, 0, func(t *testing.T, r removalTest) {
		other := customerLink(t, r.h, "2")
		for range maxOutcomes {
			press(t, r.h, other, "Remove this")
			press(t, r.h, other, "Undo")
		}
		time.Sleep(undoPeriod - time.Second)
		require.Contains(t, plain(get(t, r.h, r.link)), "This page can undo the removal until Jan 1 01:00:00 UTC")
		r.requireRestores(t)
		require.Contains(t, submit(t, r.h, r.link, fromOtherPage(r.undo)), "The record is already stored.")
	})
}

func TestUndoAfterItsPeriod(t *testing.T) {
	runRemovalTest(t, 0, func(t *testing.T, r removalTest) {
		time.Sleep(undoPeriod + time.Second)
		require.NotContains(t, get(t, r.h, r.link), "c1@x")
		r.requireRefuses(t, "no longer retained")
	})
}

func TestUndoAfterTTL(t *testing.T) {
	runRemovalTest(t, time.Minute, func(t *testing.T, r removalTest) {
		time.Sleep(time.Minute)
		require.NotContains(t, r.requireRefuses(t, "would have expired"), "Undo the removal")
	})
}

func TestUndoInFullStore(t *testing.T) {
	runRemovalTest(t, 0, func(t *testing.T, r removalTest) {
		set(t, r.store, "ballast", strings.Repeat("x", 4<<20))
		r.store.SetMaxMemory(1, store.NoEviction)
		require.ErrorIs(t, r.customers.Set(t.Context(), 3, customer{}), store.ErrNoMemory)
		r.requireRestores(t)
	})
}

func TestUndoWithUniqueValueInUse(t *testing.T) {
	runRemovalTest(t, 0, func(t *testing.T, r removalTest) {
		require.NoError(t, r.customers.Set(t.Context(), 2, customer{Email: "c1@x"}))
		r.requireRefuses(t, `unique index "email"`)
		require.NoError(t, r.customers.Set(t.Context(), 2, customer{}))
		r.requireRestores(t)
	})
}

func TestUndoWithKeyInUse(t *testing.T) {
	runRemovalTest(t, 0, func(t *testing.T, r removalTest) {
		require.NoError(t, r.customers.Set(t.Context(), 1, customer{Email: "new@x"}))
		require.NotContains(t, r.requireRefuses(t, "another record has the key"), "Undo the removal")
		require.Contains(t, press(t, r.h, r.link, "Remove this"), `{ "Email": "new@x"`)
		require.Contains(t, submit(t, r.h, r.link, r.undo), "The record was restored.")
		require.Len(t, must(r.customers.Values(t.Context(), byEmail.Equal("c1@x"))), 1)
	})
}

func TestRejectedUndoShowsTheRecord(t *testing.T) {
	runRemovalTest(t, 0, func(t *testing.T, r removalTest) {
		const record = `.*The removed record.*"c1@x"`
		restarted := loggedIn(newHandler(t, r.store, manageTables))
		require.Regexp(t, "(?s)The program has restarted"+record, plain(post(restarted, r.link, r.undo).Body.String()))
	})
}

func TestOutcomeThatNoLongerHoldsIsAmended(t *testing.T) {
	runRemovalTest(t, 0, func(t *testing.T, r removalTest) {
		const amended = ", but has since"
		r.requireRestores(t)
		must(r.customers.Remove(t.Context(), 1))
		require.Contains(t, submit(t, r.h, r.link, r.undo), "The record was restored"+amended)

		link := customerLink(t, r.h, "2")
		page := get(t, r.h, link)
		for want, body := range map[string]string{
			"saved": edited(t, page, "Save", "1002", "7"), "removed": formOf(t, page, "Remove this"),
		} {
			require.NotContains(t, submit(t, r.h, link, body), amended)
			require.NoError(t, r.customers.Set(t.Context(), 2, customer{"c2@x", 1002, []string{"a"}}))
			require.Contains(t, submit(t, r.h, link, body), "The record was "+want+amended)
		}
	})
}

func TestRemovalOfUnreadableRecordHasWarning(t *testing.T) {
	s := newStore(t, store.Options{Logger: slog.New(slog.DiscardHandler)})
	h := loggedIn(newHandler(t, s, manageTables))
	addCustomers(t, s, 1)
	other := must(table.Open[int, any](t.Context(), s, "customers"))
	require.NoError(t, other.Set(t.Context(), 2, map[string]any{"Age": "old"}))
	const warning = "may refuse to restore it"
	require.NotContains(t, get(t, h, customerLink(t, h, "1")), warning)
	require.Contains(t, get(t, h, customerLink(t, h, "2")), warning)
}

func TestRemovalsAreBounded(t *testing.T) {
	var rs removals
	var record untyped.Record
	record.Raw = make([]byte, maxRecord)
	const fit = maxRemovedBytes/maxRecord - 1
	for i := range fit + 1 {
		rs.add(&removal{link: strconv.Itoa(i), record: record})
		rs.add(&removal{link: strconv.Itoa(i), record: record})
	}
	require.Len(t, rs.list, fit)
	require.Nil(t, rs.find("0", ""))
	rs.clear()
	require.Zero(t, rs.bytes)
}

func TestPageShowsEachRemovalOfAKey(t *testing.T) {
	runRemovalTest(t, 0, func(t *testing.T, r removalTest) {
		require.Contains(t, get(t, r.h, customersLink+"&q=1"), "undo its removal")
		require.Regexp(t, `(?s)Undo the removal.*<details><summary>Add another record.*Add record.*</details>`, get(t, r.h, r.link))

		require.NoError(t, r.customers.Set(t.Context(), 1, customer{Email: "new@x"}))
		require.Regexp(t, `Undo the removal.*"new@x".*Undo the removal.*"c1@x"`, press(t, r.h, r.link, "Remove this"))
	})
}

const removalsLabel = "Recently removed records"

func TestRemovedRecordIsFoundWithoutItsKey(t *testing.T) {
	runRemovalTest(t, 0, func(t *testing.T, r removalTest) {
		link := linkIn(t, get(t, r.h, "?page=tables"), removalsLabel)
		require.Equal(t, link, linkIn(t, get(t, r.h, customersLink), removalsLabel))
		page := get(t, r.h, link)
		require.Contains(t, plain(page), `1 customers Jan 1 00:00:00 {"Email":"c1@x","Age":1001,"Tags":["a"]}`)
		require.Contains(t, press(t, r.h, linkIn(t, page, "1"), "Undo"), "The record was restored.")
		require.NotContains(t, get(t, r.h, "?page=tables"), removalsLabel)
	})
}

func TestListOmitsRemovalsThatCannotBeUndone(t *testing.T) {
	const link = "?page=" + removalsPage
	runRemovalTest(t, time.Minute, func(t *testing.T, r removalTest) {
		require.NoError(t, r.customers.Set(t.Context(), 1, customer{Email: "new@x"}))
		require.NotContains(t, get(t, r.h, link), "c1@x")
		must(r.customers.Remove(t.Context(), 1))
		require.Contains(t, get(t, r.h, link), "c1@x")
		time.Sleep(time.Minute)
		require.NotContains(t, get(t, r.h, link), "c1@x")
	})
}

func TestRemovalsOfAnUnreadableTableAreListed(t *testing.T) {
	runRemovalTest(t, 0, func(t *testing.T, r removalTest) {
		set(t, r.store, r.customers.Keys()[0], "not a table")
		require.Regexp(t, "c1@x.* The table cannot be read", plain(get(t, r.h, "?page="+removalsPage)))
	})
}

func TestRemovalsArePagedLatestFirst(t *testing.T) {
	testenv.Sequential(t)
	s := newStore(t, store.Options{Logger: slog.New(slog.DiscardHandler)})
	h := loggedIn(newHandler(t, s, manageTables))
	customers := addCustomers(t, s, recordsPerPage+1)
	require.NoError(t, customers.Set(t.Context(), 1, customer{Email: "c1@x", Tags: hostile}))
	var want []string
	for id := 1; id <= recordsPerPage+1; id++ {
		link := customerLink(t, h, strconv.Itoa(id))
		post(h, link, formOf(t, get(t, h, link), "Remove this"))
		want = append(want, "c"+strconv.Itoa(id)+"@x")
	}
	slices.Reverse(want)
	require.Equal(t, want, matches(`c\d+@x`, allPages(t, h, "?page="+removalsPage)))
	require.NotRegexp(t, injected, get(t, h, "?page="+removalsPage+"&from=50"))
	require.Contains(t, get(t, h, "?page="+removalsPage+"&from=18446744073709551615"), "no removal")
}
