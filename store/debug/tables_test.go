package debug

import (
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

type customer struct {
	Email string
	Age   int
	Tags  []string
}

var byEmail = table.NewIndex("email", func(c customer) string { return c.Email }).Unique()

var manageTables = Options{Password: manage.Password, ShowKeys: true, ShowValues: true, ManageTables: true}

// addCustomers returns a table with the customers 1 to n, which stays open until the test ends.
func addCustomers(t testing.TB, s *store.Store, n int) *table.Table[int, customer] {
	customers := must(table.Open[int, customer](t.Context(), s, "customers", byEmail))
	t.Cleanup(func() { runtime.KeepAlive(customers) }) // the store has only a weak reference
	for id := 1; id <= n; id++ {
		require.NoError(t, customers.Set(t.Context(), id, customer{fmt.Sprintf("c%d@x", id), 1000 + id, []string{"a"}}))
	}
	return customers
}

var customersLink = tableLink(0, []byte("reside:table:{customers}:records"))

// linkIn returns the target of the first link with the given text on a page.
func linkIn(t *testing.T, page, label string) string {
	t.Helper()
	m := regexp.MustCompile(`href="([^"]*)">(<bdi[^>]*>)?` + regexp.QuoteMeta(label) + "<").FindStringSubmatch(page)
	require.NotNil(t, m, "expected the link %s in: %s", label, plain(page))
	return html.UnescapeString(m[1])
}

func customerLink(t *testing.T, h http.Handler, id string) string {
	return linkIn(t, get(t, h, customersLink+"&q="+id), id)
}

var textarea = regexp.MustCompile(`(?s)<textarea[^>]*>(.*)</textarea>`)

func draftIn(page string) string { return html.UnescapeString(textarea.FindStringSubmatch(page)[1]) }

// edited returns the body that a page's form posts after a replacement in its text.
func edited(t *testing.T, page, button, old, replacement string) string {
	require.Contains(t, draftIn(page), old)
	text := strings.ReplaceAll(strings.Replace(draftIn(page), old, replacement, 1), "\n", "\r\n")
	return formOf(t, page, button) + "&value=" + url.QueryEscape(text)
}

// follow posts a form, and returns the HTML of the page to which h redirects.
func follow(t *testing.T, h http.Handler, query, body string) string {
	w := post(h, query, body)
	require.Equal(t, http.StatusSeeOther, w.Code, w.Body.String())
	return get(t, h, w.Header().Get("Location"))
}

func TestTablesAndTheirRecords(t *testing.T) {
	testenv.Sequential(t)
	s := newStore(t, store.Options{})
	addCustomers(t, s, 120)
	h := newHandler(t, s, showAll)
	require.Regexp(t, `customers 120 [\d.]+ KiB 0 email unique`, plain(get(t, h, "?page=tables")))
	require.Equal(t, customersLink, linkIn(t, get(t, h, "?page=tables"), "customers"))
	for _, query := range []string{"?page=keys", linkTo("reside:table:{customers}:order")} {
		label := regexp.MustCompile(`Records|Show its records\.`).FindString(get(t, h, query))
		require.Contains(t, plain(get(t, h, linkIn(t, get(t, h, query), label))), `Key Email Age Tags 1 c1@x 1001 ["a"] 2 c2@x`)
	}

	pages := allPages(t, h, customersLink)
	require.Len(t, matches(`c\d+@x`, pages), 120)
	require.Contains(t, pages[1], "Records 51 to 100 of 120.")
	last := get(t, h, linkIn(t, get(t, h, customersLink), "Last"))
	require.Contains(t, plain(last), "Records 101 to 120 of 120.")
	require.Contains(t, plain(get(t, h, linkIn(t, last, "Previous"))), "Records 51 to 100")

	for search, want := range map[string][]string{
		"&q=+7+":                                 {"7"},
		"&q=119&op=is+at+least":                  {"119", "120"},
		"&q=2&op=is+at+most&reverse":             {"2", "1"},
		"&index=4&q=c12@x":                       {"12"},
		"&index=4&q=c12&op=starts+with":          {"120", "12"},
		"&index=4&q=c&op=starts+with&offset=119": {"9"},
	} {
		found := strings.Join(matches(`c\d+@x 1`, allPages(t, h, customersLink+search)), "")
		require.Equal(t, "c"+strings.Join(want, "@x 1c")+"@x 1", found, search)
	}
	require.Contains(t, plain(get(t, h, customersLink+"&q=ada")), "The value does not fit the key: want an integer")
	require.Contains(t, plain(get(t, h, customerLink(t, h, "7"))), `{ "Email": "c7@x", "Age": 1007, "Tags": [ "a" ] }`)

	for query, status := range map[string]int{
		customersLink + "&index=9":                           http.StatusNotFound,
		customersLink + "&offset=99999999999":                http.StatusBadRequest,
		"?page=table&id=AAAA":                                http.StatusBadRequest,
		tableLink(0, []byte("reside:table:{no}:records")):    http.StatusNotFound,
		strings.Replace(customersLink, "table", "record", 1): http.StatusBadRequest,
	} {
		require.Equal(t, status, request(h, http.MethodGet, "/"+query).Code, query)
	}
}

func TestTablesNeedOptionsForKeysAndValues(t *testing.T) {
	s := newStore(t, store.Options{})
	addCustomers(t, s, 1)
	for _, suffix := range []string{"records", "order"} { // a table of another program
		require.True(t, must(s.Copy(t.Context(), "reside:table:{customers}:"+suffix, "reside:table:{foreign}:"+suffix)))
	}
	record := customerLink(t, newHandler(t, s, showAll), "1")

	h := newHandler(t, s, Options{})
	require.Contains(t, plain(get(t, h, "?page=tables")), "customers 1")
	require.NotContains(t, get(t, h, "?page=tables"), "foreign")
	for _, query := range []string{customersLink, record} {
		require.Equal(t, http.StatusForbidden, request(h, http.MethodGet, "/"+query).Code)
	}

	h = newHandler(t, s, Options{ShowKeys: true})
	require.Contains(t, get(t, h, "?page=tables"), "foreign")
	for _, query := range []string{customersLink, record} {
		require.NotRegexp(t, "c1@x|1001|Age", get(t, h, query))
	}
	require.Equal(t, http.StatusForbidden, request(h, http.MethodGet, "/"+customersLink+"&index=4&q=c1@x").Code)

	h = newHandler(t, s, Options{Password: manage.Password, ShowKeys: true, ShowValues: true, ManageQueues: true})
	require.NotContains(t, get(t, loggedIn(h), record), "<form")
	require.Equal(t, http.StatusForbidden, post(loggedIn(h), record, "action=remove&token="+h.token).Code)

	h = newHandler(t, s, manageTables)
	require.Equal(t, http.StatusForbidden, post(loggedIn(h), queueLink("q"), "action=pause&token="+h.token).Code)
	foreign := linkIn(t, get(t, loggedIn(h), tableLink(0, []byte("reside:table:{foreign}:records"))), "1")
	require.Contains(t, get(t, loggedIn(h), foreign), "The table is not open in this process")
	require.Equal(t, http.StatusConflict, post(loggedIn(h), foreign, "action=remove&token="+h.token).Code)
}

func TestWideLargeAndCorruptRecords(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{})
	records := must(table.Open[int, any](ctx, s, "customers"))
	wide := map[string]string{}
	for _, name := range numbered("f", 100) {
		wide[name] = strings.Repeat("x", 1000)
	}
	for id, value := range []any{wide, strings.Repeat("x", maxRecord), []int{7, 8}, 0} {
		require.NoError(t, records.Set(ctx, id, value))
	}
	must(types.NewHash[string, string](s, records.Keys()[0]).Remove(ctx, "\x03\x81\x03"))

	h := loggedIn(newHandler(t, s, manageTables))
	page := get(t, h, customersLink)
	require.Equal(t, maxColumns+1, strings.Count(page, "<th>"))
	require.Less(t, len(page), 30_000)
	require.Contains(t, plain(page), "1 256 KiB, too large to show 2 [7,8] 3 corrupt")
	require.Contains(t, draftIn(get(t, h, customerLink(t, h, "0"))), `"f99": "xxx`)
	large := get(t, h, customerLink(t, h, "1"))
	require.NotContains(t, large, "<textarea")
	require.Contains(t, large, "This cannot be undone, because the record is larger than 256 KiB.")

	must(s.Delete(ctx, records.Keys()[0]))
	require.Contains(t, plain(get(t, h, "?page=tables")), "It is corrupt: the key with its records was evicted or deleted")
}

func TestCorrectRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		var log strings.Builder
		s := newStore(t, store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		customers := addCustomers(t, s, 2)
		must(customers.Expire(ctx, 1, time.Hour))
		h := loggedIn(newHandler(t, s, manageTables))
		link := customerLink(t, h, "1")
		page := get(t, h, link)
		stored := func() []customer { return must(customers.Values(ctx, byEmail.Prefix(""))) }
		before := stored()

		for replacement, want := range map[string]string{
			`"Mail": "new@x"`:       `the record has no field "Mail"`,
			`"Email": 5`:            "the field Email has the type string",
			`"Age": 1`:              `"Age" occurs twice`,
			`"Email": new@x`:        "the text is not JSON: line 2",
			`"Email": {"$tag": ""}`: "unknown tag",
			`"Email": "c2@x"`:       `two records have the same value in the unique index "email"`,
		} {
			result := follow(t, h, link, edited(t, page, "Save", `"Email": "c1@x"`, replacement))
			require.Contains(t, plain(result), "Nothing was changed.")
			require.Contains(t, plain(result), want)
			require.Contains(t, draftIn(result), replacement, "the form must keep the text")
		}
		for partial, want := range map[string]string{"null": "the record is null", `{"Age":1}`: "the text lacks the field Email"} {
			require.Contains(t, follow(t, h, link, edited(t, page, "Save", draftIn(page), partial)), want)
		}
		require.Contains(t, follow(t, h, link, edited(t, page, "Save", "c1@x", strings.Repeat("x", maxRecord))), "larger than 256 KiB")
		expired := post(h, link, "token=old&"+edited(t, page, "Save", "c1@x", "kept@x")).Body.String()
		require.Regexp(t, `(?s)The form has expired. Nothing was changed.*Load the page again.*"kept@x"`, plain(expired))
		require.Equal(t, before, stored())

		require.Contains(t, follow(t, h, link, edited(t, page, "Save", "c1@x", "new@x")), "The record was saved")
		require.Equal(t, []customer{before[1], {"new@x", 1001, []string{"a"}}}, stored())
		require.NotContains(t, get(t, h, customersLink), "pending")
		ttl, _, _ := customers.TTL(ctx, 1)
		require.Equal(t, time.Hour, ttl)

		// These forms were loaded before that change.
		result := follow(t, h, link, edited(t, page, "Save", "1001", "77"))
		require.Contains(t, plain(result), "The record has changed, expired or been removed since the form was loaded")
		require.Contains(t, draftIn(result), "new@x")
		require.Contains(t, plain(result), `Your text, which was not saved { "Email": "c1@x", "Age": 77`)
		require.Contains(t, follow(t, h, link, formOf(t, page, "Remove this")), "The record has changed")

		removal := post(h, link, formOf(t, get(t, h, link), "Remove this")).Header().Get("Location")
		require.Equal(t, before[1:], stored())
		undo := formOf(t, get(t, h, removal), "Undo")
		require.Contains(t, follow(t, h, removal, undo), "The record was restored")
		require.Equal(t, "new@x", stored()[1].Email)
		ttl, _, _ = customers.TTL(ctx, 1)
		require.Equal(t, time.Hour, ttl)

		link = linkIn(t, get(t, h, customersLink+"&q=3"), "Add a record with this key.")
		require.Contains(t, follow(t, h, link, edited(t, get(t, h, link), "Add", `"Email": ""`, `"Email": "a@x"`)), "was saved")
		require.Equal(t, customer{Email: "a@x"}, stored()[0])

		synctest.Wait()
		require.Contains(t, log.String(), `level=WARN msg="debug page: record action" action=save table=customers outcome=done client=`)
		require.Contains(t, log.String(), "action=remove table=customers outcome=done")
		require.NotRegexp(t, "@x|Mail", log.String())
	})
}

func TestReplaceFailsIfTheRecordHasChanged(t *testing.T) {
	s := newStore(t, store.Options{})
	defer runtime.KeepAlive(addCustomers(t, s, 1))
	h := newHandler(t, s, manageTables)
	open := &bridge.Handles(h.store).Tables
	typed := open.Find(open.Names()[0])
	key := must(tagged.ParseKey("int", "1"))
	other := must(tagged.Msgpack.Encode([]byte(`{"Age":1}`)))
	require.ErrorIs(t, typed.Replace(t.Context(), key, other, other, 0), store.ErrChanged)
	require.ErrorIs(t, typed.Replace(t.Context(), key, other, nil, 0), store.ErrChanged)
	require.ErrorIs(t, typed.Replace(t.Context(), key, nil, other, 0), store.ErrChanged)
}

func TestCorrectionKeepsFieldsOfALaterRelease(t *testing.T) {
	type later struct {
		Phone, Email string
		Age          int
		Tags         []string
	}
	ctx := t.Context()
	s := newStore(t, store.Options{Logger: slog.New(slog.DiscardHandler)})
	h := loggedIn(newHandler(t, s, manageTables))
	must(table.Open[int, customer](ctx, s, "customers"))
	runtime.GC() // the handler must keep the table, which the program has dropped
	other := must(table.Open[int, later](ctx, s, "customers"))
	require.NoError(t, other.Set(ctx, 1, later{Phone: "123", Email: "a@x"}))

	link := customerLink(t, h, "1")
	result := follow(t, h, link, edited(t, get(t, h, link), "Save", "a@x", "b@x"))
	require.Regexp(t, `(?s)"b@x".*"Phone"`, draftIn(result), "the type that was opened first encodes the record")
	require.Contains(t, follow(t, h, link, edited(t, result, "Save", "Phone", "Fone")), "has no field &#34;Fone&#34;")
	removal := post(h, link, formOf(t, result, "Remove this")).Header().Get("Location")
	follow(t, h, removal, formOf(t, get(t, h, removal), "Undo"))
	require.Equal(t, []later{{Phone: "123", Email: "b@x"}}, must(other.Values(ctx, other.ByKey())))
}

func TestSavingKeepsEveryCharacter(t *testing.T) {
	s := newStore(t, store.Options{})
	customers := addCustomers(t, s, 0)
	want := customer{Tags: append([]string{"</textarea>", "\r\n\u202e\u200b\u2028\U000e0001👩‍💻", "\xff"}, hostile...)}
	require.NoError(t, customers.Set(t.Context(), 1, want))
	h := loggedIn(newHandler(t, s, manageTables))
	link := customerLink(t, h, "1")
	require.NotRegexp(t, injected, get(t, h, link))
	follow(t, h, link, edited(t, get(t, h, link), "Save", `"Age": 0`, `"Age": 1`))
	want.Age = 1
	require.Equal(t, []customer{want}, must(customers.Values(t.Context(), customers.ByKey())))
}

func TestIndentRecord(t *testing.T) {
	got, ok := indentRecord([]byte(`{"a":[],"t":{"$time":"x"},"m":{"$map":[[1,{}]]},"s":"[,:"}`))
	require.True(t, ok)
	require.Equal(t, `{
  "a": [],
  "t": {"$time": "x"},
  "m": {
    "$map": [
      [
        1,
        {}
      ]
    ]
  },
  "s": "[,:"
}`, string(got))

	deep := strings.Repeat("[", 5000) + "1,2" + strings.Repeat("]", 5000)
	got, ok = indentRecord([]byte(deep))
	require.True(t, ok)
	require.Equal(t, deep, strings.Join(strings.Fields(string(got)), ""))
}

func TestFormsBehindAProxy(t *testing.T) {
	s := newStore(t, store.Options{})
	addCustomers(t, s, 1)
	h := loggedIn(newHandler(t, s, manageTables))
	link := customerLink(t, h, "1")
	body := edited(t, get(t, h, link), "Save", "1001", "1001")
	const origin = "Origin: http://ops.test:8080"
	for _, forwarded := range []string{"X-Forwarded-For: 10.0.0.1", "X-Forwarded-Host: ops.test"} {
		w := post(h, link, body, origin, forwarded)
		require.Equal(t, http.StatusForbidden, w.Code)
		require.Contains(t, w.Body.String(), "proxy_set_header X-Forwarded-Host $http_host;")
	}
	const forwarded = "X-Forwarded-Host: ops.test:8080, inner.test"
	require.Equal(t, http.StatusSeeOther, post(h, link, body, origin, forwarded).Code)
	require.Equal(t, http.StatusForbidden, post(h, link, body, origin, forwarded, "Sec-Fetch-Site: cross-site").Code)
}

func TestUnfinishedMigrationIsShown(t *testing.T) {
	s := newStore(t, store.Options{})
	to := must(table.Open[int, customer](t.Context(), s, "copy"))
	require.Error(t, table.Migrate(t.Context(), to, addCustomers(t, s, 2), func(_ int, c customer) (int, customer, error) {
		return 1, c, nil
	}))
	h := newHandler(t, s, showAll)
	const unfinished = "a migration into the table has not finished"
	require.Contains(t, plain(get(t, h, "?page=tables")), unfinished)

	w := request(h, http.MethodGet, "/"+tableLink(0, []byte(to.Keys()[0])))
	require.Equal(t, http.StatusServiceUnavailable, w.Code)
	require.Contains(t, w.Body.String(), unfinished)
}
