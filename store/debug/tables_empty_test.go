package debug

import (
	"html"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
)

func TestOpenTableWithoutRecordsCanGetItsFirst(t *testing.T) {
	s := newStore(t, store.Options{})
	customers := addCustomers(t, s, 0)
	require.Regexp(t, "customers 0 .* email unique", plain(get(t, newHandler(t, s, Options{}), "?page=tables")))

	h := loggedIn(newHandler(t, s, manageTables))
	require.Equal(t, customersLink, linkIn(t, get(t, h, "?page=tables"), "customers"))
	for _, search := range []string{"", "&index=4&q=a@x", "&index=4&q=a&op=starts+with&reverse"} {
		get(t, h, customersLink+search)
	}
	record := html.UnescapeString(regexp.MustCompile(`\?page=record[^"]*`).FindString(get(t, h, customersLink+"&q=1")))
	page := get(t, h, record)
	require.Empty(t, must(s.Keys(t.Context(), "*")), "expected a visit to write nothing")

	form := edited(t, page, "Add", `"Email": ""`, `"Email": "a@x"`)
	require.Contains(t, plain(follow(t, h, record, form)), "The record was saved")
	row, _, err := customers.First(t.Context(), byEmail.Equal("a@x"))
	require.NoError(t, err)
	require.Equal(t, 1, row.Key)
}
